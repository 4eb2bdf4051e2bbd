// Package reader reads any shard: from this node's replica if one serves, and otherwise from another
// node's. Each data shard has a route with the feed that this node's subscribers use, so that they
// outlive a replica.
//
// Two rules make a change of source exact. Each read and each new source is at or after the highest
// index that the route has passed on (promises D2 and D4). And the route records the permission floor
// of all data before it passes the data on (promise A2).
//
// The files remote_*.go are both ends of ReplicaService. Every response has the replica's position, taken
// after its data, so that the caller learns of a revocation before it passes on anything written after it.
//
// It may import api, replica, catalog, peers and locator. Each route has a goroutine, which
// ends before Reader.Run returns.
package reader

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Reader is safe for concurrent use.
type Reader struct {
	// JournalRetention is that of this node. Set it before the first call.
	JournalRetention time.Duration

	replicas *replica.Host
	catalog  *catalog.Catalog
	locator  *locator.Locator
	// stopping is done when the node begins to reject calls, and running when the routes must end.
	stopping, running context.Context
	// retries is the log for failed attempts, with a rate limit.
	retries zerolog.Logger

	routes sync.Map // *route by shard

	mu   sync.Mutex // held while a route is added
	work sync.WaitGroup
}

// New returns a reader whose routes work until running is done. Its calls return api.ErrStopped once
// stopping is.
func New(stopping, running context.Context, replicas *replica.Host, known *catalog.Catalog, leaders *locator.Locator, log zerolog.Logger) *Reader {
	return &Reader{
		replicas: replicas, catalog: known, locator: leaders, stopping: stopping, running: running,
		retries: log.Sample(&zerolog.BurstSampler{Burst: 5, Period: 10 * time.Second}),
	}
}

// Run waits until the routes have ended.
func (r *Reader) Run(context.Context) {
	<-r.running.Done()
	r.mu.Lock() // no route starts after this
	defer r.mu.Unlock()
	r.work.Wait()
}

// route returns the route of a data shard.
func (r *Reader) route(ctx context.Context, shard uint64) (*route, error) {
	if found, ok := r.routes.Load(shard); ok {
		return found.(*route), nil
	}
	if err := r.locator.Check(ctx, shard); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if found, ok := r.routes.Load(shard); ok {
		return found.(*route), nil
	}
	if r.running.Err() != nil {
		return nil, api.ErrStopped
	}
	t := newRoute(r, shard)
	r.routes.Store(shard, t)
	r.work.Go(func() { t.run(r.running) })
	return t, nil
}

// Position returns what this node has seen of a shard. ok is false if it has seen nothing.
func (r *Reader) Position(shard uint64) (p replica.Position, ok bool) {
	if found, routed := r.routes.Load(shard); routed {
		return found.(*route).position()
	}
	if local := r.locator.Serving(shard); local != nil {
		return local.Position(), true
	}
	return p, false
}

// Floor returns the permission revision below which a shard rejects commands, as of everything that
// this node has read from it; 0 if auth is disabled. If this node does not know, no revision is enough.
func (r *Reader) Floor(shard uint64) uint64 {
	if shard == api.SystemShard {
		return r.replicas.System().State().Floor()
	}
	switch p, ok := r.Position(shard); {
	case !ok:
		return math.MaxUint64
	case p.AuthDisabled:
		return 0
	default:
		return p.Floor
	}
}

// NoteFloor records that a shard has committed a floor.
func (r *Reader) NoteFloor(ctx context.Context, shard uint64, floor *logv1.RaiseFloor) {
	if r.locator.Serving(shard) != nil {
		return // the replica will apply it
	}
	if t, err := r.route(ctx, shard); err == nil {
		t.note(replica.Position{Floor: floor.GetRevision(), AuthDisabled: floor.GetOff()})
	}
}

// Subscribe subscribes to the events of a shard.
func (r *Reader) Subscribe(ctx context.Context, shard uint64, f feed.Filter) (*feed.Subscription, error) {
	if state := r.direct(shard); state != nil {
		return state.Subscribe(f), nil
	}
	t, err := r.route(ctx, shard)
	if err != nil {
		return nil, err
	}
	return subscribe(ctx, t, func() (*feed.Subscription, error) { return t.feed.Subscribe(f), nil })
}

// Watch begins a watch of keys in a shard.
func (r *Reader) Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error) {
	if state := r.direct(shard); state != nil {
		return state.Watch(req)
	}
	t, err := r.route(ctx, shard)
	if err != nil {
		return nil, err
	}
	return subscribe(ctx, t, func() (*feed.Watcher, error) { return t.feed.Watch(history{t}, req) })
}

// direct returns the state of the system shard's replica, and nil for other shards. That replica never moves,
// so its subscribers use its own feed.
func (r *Reader) direct(shard uint64) replica.State {
	if local, ok := r.replicas.Replica(shard); ok && shard == api.SystemShard {
		return local.State()
	}
	return nil
}
