package nameserver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// sweepInterval is how often the cache takes the events of namespaces that nobody queries.
	sweepInterval = 250 * time.Millisecond
	// maxReads limits the services that are being read, and so the memory outside of the cache.
	maxReads = 4
)

var errReadAborted = errors.New("reading the service was aborted")

// cache keeps the records of services until their instances change. Each lookup first takes the pending
// events of its namespace, so a cached result is never older than the local replica.
//
// A service without instances is not cached. Queries for random names therefore evict nothing, and
// restoring a namespace, which must be empty and sends no events, invalidates nothing.
type cache struct {
	cluster Cluster
	domain  string
	limit   int
	metrics *metrics
	// reads has an element for each service that is being read.
	reads chan struct{}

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

// entry is added before its service is read, so that a change during the read removes it.
type entry struct {
	// started is set before the read begins. Until then, changes do not affect the entry, so all queries
	// for a service that changes faster than it can be read share the next read.
	started bool
	// done is closed when service or err is set.
	done    chan struct{}
	service *service
	err     error
}

func newCache(c Cluster, domain string, limit int, m *metrics) *cache {
	return &cache{
		cluster: c, domain: domain, limit: limit, metrics: m,
		reads: make(chan struct{}, maxReads), namespaces: make(map[uint32]*cachedNamespace),
	}
}

// get returns a service. Concurrent calls share one read.
func (c *cache) get(ctx context.Context, ns cluster.Namespace, name string) (*service, error) {
	e, added, err := c.entry(ctx, ns, name)
	if err != nil {
		return nil, err
	}
	if added {
		c.fill(ctx, e, ns, name)
	}
	<-e.done
	return e.service, e.err
}

// entry returns the current entry of a service. If it adds one, the caller must fill it.
func (c *cache) entry(ctx context.Context, ns cluster.Namespace, name string) (_ *entry, added bool, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, false, cluster.ErrStopped
	}
	cached := c.namespaces[ns.ID]
	if cached == nil {
		changes, err := c.cluster.Subscribe(ctx, ns.Shard, feed.Services(ns.ID))
		if err != nil {
			return nil, false, err
		}
		cached = &cachedNamespace{changes: changes, entries: make(map[string]*entry)}
		c.namespaces[ns.ID] = cached
	}
	c.invalidateLocked(cached)
	if e := cached.entries[name]; e != nil {
		return e, false, nil
	}
	e := &entry{done: make(chan struct{})}
	cached.entries[name] = e
	return e, true, nil
}

// fill reads the service of a new entry.
func (c *cache) fill(ctx context.Context, e *entry, ns cluster.Namespace, name string) {
	var svc *service
	err := errReadAborted
	c.reads <- struct{}{}
	defer func() { // also after a panic, because other queries wait
		<-c.reads
		c.complete(e, ns.ID, name, svc, err)
	}()
	c.mu.Lock()
	e.started = true
	c.mu.Unlock()
	c.metrics.reads.Inc()
	svc, err = readService(ctx, c.cluster, ns, name, c.domain)
}

// complete records the result of a read, and keeps it unless the entry was removed meanwhile.
func (c *cache) complete(e *entry, namespace uint32, name string, svc *service, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.done)
	e.service, e.err = svc, err
	cached := c.namespaces[namespace]
	if cached == nil || cached.entries[name] != e {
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

// invalidateLocked removes the services of a namespace that have changed.
func (c *cache) invalidateLocked(cached *cachedNamespace) {
	batch, _, err := cached.changes.Poll()
	if err != nil { // events were dropped, or the state was replaced
		for name := range cached.entries {
			c.removeLocked(cached, name)
		}
	}
	for _, event := range batch.Events {
		c.removeLocked(cached, event.GetInstance().GetInstance().GetService())
	}
}

func (c *cache) removeLocked(cached *cachedNamespace, name string) {
	e := cached.entries[name]
	if e == nil || !e.started {
		return
	}
	if e.service != nil {
		c.bytes, c.skipped = c.bytes-e.service.bytes, c.skipped-e.service.skipped
	}
	delete(cached.entries, name)
}

// run releases pending events and unused subscriptions until ctx is done, and then all subscriptions.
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
