package dns

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// sweepInterval is how often the cache takes the events of namespaces that nobody queries.
	sweepInterval = 250 * time.Millisecond
	// maxReads limits the services that are being read, and so the memory outside of the cache.
	maxReads = 4
	// restPerInstance is about ten times what reading an instance takes. See restAfter.
	restPerInstance = 100 * time.Microsecond
	maxRest         = time.Second
)

var errReadAborted = errors.New("reading the service was aborted")

// cache keeps the records of services until their instances change. Each lookup first takes the pending
// events of its namespace, so a cached result is never older than the local replica.
//
// A large service is the exception, because reading it for each change would occupy all workers. Its
// last records are served during a rest after each read, and during the next read.
//
// A service without instances is not cached. Queries for random names therefore evict nothing, and
// restoring a namespace, which must be empty and sends no events, invalidates nothing.
type cache struct {
	cluster Cluster
	domain  string
	limit   int
	metrics *metrics
	// reads has an element for each service that is being read from this node, and remoteReads for
	// each from other nodes.
	reads, remoteReads chan struct{}

	mu         sync.Mutex // protects the following, and what they refer to
	namespaces map[uint32]*cachedNamespace
	// bytes and skipped are the sums over the cached services.
	bytes, skipped int
	closed         bool
}

type cachedNamespace struct {
	changes *feed.Subscription
	entries map[string]*entry
}

// entry is added before its service is read, so that a change during the read is noticed. It stays until
// the read ends, so a service has one read at a time.
type entry struct {
	// started is set before the read begins. Until then, changes do not affect the entry.
	started bool
	// changed is when the first later change was noticed, and ended when the read ended.
	changed, ended time.Time
	// previous, if set, is served until the read ends.
	previous *entry
	// done is closed when service or err is set.
	done    chan struct{}
	service *service
	err     error
}

// restAfter returns how long a service is not read again. It is 0 unless the service is large.
func restAfter(svc *service) time.Duration {
	if svc.instances <= pageSize {
		return 0
	}
	return min(time.Duration(svc.instances)*restPerInstance, maxRest)
}

func (e *entry) noteChange() {
	if e.started && e.changed.IsZero() {
		e.changed = time.Now()
	}
}

// outdated reports whether the entry has records that have changed.
func (e *entry) outdated() bool { return e.service != nil && !e.changed.IsZero() }

// expired reports whether the entry has records that are too old to be served.
func (e *entry) expired() bool {
	return e.outdated() && min(time.Since(e.changed), time.Since(e.ended)) >= 2*restAfter(e.service)
}

func newCache(c Cluster, domain string, limit int, m *metrics) *cache {
	return &cache{
		cluster: c, domain: domain, limit: limit, metrics: m,
		reads: make(chan struct{}, maxReads), remoteReads: make(chan struct{}, maxReads),
		namespaces: make(map[uint32]*cachedNamespace),
	}
}

// step is what a lookup must do with an entry.
type step int

const (
	// share waits for the entry's result.
	share step = iota
	// read fills the entry.
	read
	// retry waits for a read that may have missed a change, and looks up the service again.
	retry
)

// get returns a service. Concurrent calls share one read.
func (c *cache) get(ctx context.Context, ns api.Namespace, name string, remote bool) (*service, error) {
	e, next, err := c.entry(ctx, ns, name)
	if next == retry {
		<-e.done
		e, next, err = c.entry(ctx, ns, name) // any further read began after this call
	}
	if err != nil {
		return nil, err
	}
	if next == read {
		c.fill(ctx, e, ns, name, remote)
	}
	<-e.done
	return e.service, e.err
}

// peek returns a cached service that is not known to have changed, nil if there is none.
func (c *cache) peek(ns api.Namespace, name string) *service {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.namespaces[ns.ID]
	if cached == nil {
		return nil
	}
	c.invalidateLocked(cached)
	if e := cached.entries[name]; e != nil && !e.outdated() {
		return e.service
	}
	return nil
}

// subscribeLocked returns the cache of a namespace. It unlocks while it subscribes, because that may
// wait for another node.
func (c *cache) subscribeLocked(ctx context.Context, ns api.Namespace) (*cachedNamespace, error) {
	if c.closed {
		return nil, api.ErrStopped
	}
	if cached := c.namespaces[ns.ID]; cached != nil {
		return cached, nil
	}
	changes, err := func() (*feed.Subscription, error) {
		c.mu.Unlock()
		defer c.mu.Lock()
		ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
		defer cancel()
		return c.cluster.Subscribe(ctx, ns.Shard, feed.Services(ns.ID))
	}()
	switch {
	case err != nil:
		return nil, err
	case c.closed:
		changes.Close()
		return nil, api.ErrStopped
	case c.namespaces[ns.ID] != nil:
		changes.Close()
	default:
		c.namespaces[ns.ID] = &cachedNamespace{changes: changes, entries: make(map[string]*entry)}
	}
	return c.namespaces[ns.ID], nil
}

// entry returns the current entry of a service, which it may add.
func (c *cache) entry(ctx context.Context, ns api.Namespace, name string) (*entry, step, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached, err := c.subscribeLocked(ctx, ns)
	if err != nil {
		return nil, share, err
	}
	c.invalidateLocked(cached)
	var previous *entry
	switch e := cached.entries[name]; {
	case e == nil, e.expired():
	case e.outdated() && time.Since(e.ended) >= restAfter(e.service):
		previous = e
	case e.previous != nil:
		return e.previous, share, nil
	case e.service == nil && !e.changed.IsZero():
		return e, retry, nil
	default:
		return e, share, nil
	}
	c.removeLocked(cached, name)
	e := &entry{previous: previous, done: make(chan struct{})}
	cached.entries[name] = e
	return e, read, nil
}

// fill reads the service of a new entry.
func (c *cache) fill(ctx context.Context, e *entry, ns api.Namespace, name string, remote bool) {
	var svc *service
	err, slots := errReadAborted, c.reads
	if remote {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, remoteTimeout)
		defer cancel()
		slots = c.remoteReads
	}
	slots <- struct{}{}
	defer func() { // also after a panic, because other queries wait
		<-slots
		c.complete(e, ns.ID, name, svc, err)
	}()
	c.mu.Lock()
	e.started = true
	c.mu.Unlock()
	c.metrics.reads.Inc()
	svc, err = readService(ctx, c.cluster, ns, remote, name, c.domain)
}

// complete records the result of a read, and keeps it unless it is empty or the cache is closed.
func (c *cache) complete(e *entry, namespace uint32, name string, svc *service, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.done)
	e.service, e.err, e.ended, e.previous = svc, err, time.Now(), nil
	cached := c.namespaces[namespace]
	if cached == nil {
		return
	}
	if err != nil || svc.instances == 0 {
		delete(cached.entries, name)
		return
	}
	c.bytes, c.skipped = c.bytes+svc.bytes, c.skipped+svc.skipped
	c.evictLocked(e)
}

// evictLocked removes arbitrary services other than keep until the cache is within its limit.
func (c *cache) evictLocked(keep *entry) {
	for _, cached := range c.namespaces {
		for name, e := range cached.entries {
			if c.bytes <= c.limit {
				return
			}
			if e != keep && e.service != nil {
				c.removeLocked(cached, name)
			}
		}
	}
}

// invalidateLocked marks the services of a namespace that have changed.
func (c *cache) invalidateLocked(cached *cachedNamespace) {
	batch, _, err := cached.changes.Poll()
	if err != nil { // events were dropped, or the state was replaced
		for _, e := range cached.entries {
			e.noteChange()
		}
	}
	for _, event := range batch.Events {
		if e := cached.entries[event.GetInstance().GetInstance().GetService()]; e != nil {
			e.noteChange()
		}
	}
}

func (c *cache) removeLocked(cached *cachedNamespace, name string) {
	e := cached.entries[name]
	if e == nil {
		return
	}
	if e.service != nil {
		c.bytes, c.skipped = c.bytes-e.service.bytes, c.skipped-e.service.skipped
	}
	delete(cached.entries, name)
}

// run releases pending events, expired services and unused subscriptions until ctx is done, and then
// all subscriptions.
func (c *cache) run(ctx context.Context) {
	for pause.For(ctx, sweepInterval) {
		c.sweep(false)
	}
	c.sweep(true)
}

func (c *cache) sweep(closing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = closing
	for id, cached := range c.namespaces {
		c.invalidateLocked(cached)
		for name, e := range cached.entries {
			if e.expired() {
				c.removeLocked(cached, name)
			}
		}
		if closing || len(cached.entries) == 0 {
			cached.changes.Close()
			delete(c.namespaces, id)
		}
	}
}

// totals returns the size of the cached services, and the number of their skipped instances.
func (c *cache) totals() (bytes, skipped int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes, c.skipped
}
