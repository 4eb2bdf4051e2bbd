package reader

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// The pause before a retry doubles from minPause to maxPause.
const (
	minPause = 5 * time.Millisecond
	maxPause = 200 * time.Millisecond
)

// attachTimeout is how long subscribers wait for this node's replica to catch up with their feed.
const attachTimeout = 500 * time.Millisecond

// route is this node's access to one data shard.
type route struct {
	reader *Reader
	shard  uint64
	feed   *feed.Feed

	// local is the replica that is the source, if one is. former is the last one until it is closed,
	// because queries may still read it. seen covers all other sources. A replica moves through them
	// in this order, and is stored in the next before it is removed from one.
	local, former atomic.Pointer[replica.Replica]
	seen          atomic.Pointer[replica.Position]
	// detach ends the relay from local. It belongs to run.
	detach func()

	// arriving counts the callers that are about to subscribe, and wake holds a token when the
	// subscriptions have changed.
	arriving atomic.Int64
	wake     chan struct{}

	mu sync.Mutex
	// fed is closed while the feed has a source.
	fed chan struct{}
}

func newRoute(r *Reader, shard uint64) *route {
	system, _ := r.replicas.System().Feed()
	t := &route{reader: r, shard: shard, feed: system.Sibling(), wake: make(chan struct{}, 1), fed: make(chan struct{})}
	if local := r.locator.Serving(shard); local != nil {
		t.attach(local)
	}
	return t
}

// position returns what the route has seen. ok is false if that is nothing.
func (t *route) position() (p replica.Position, ok bool) {
	p.AuthDisabled = true
	for _, source := range []*atomic.Pointer[replica.Replica]{&t.local, &t.former} {
		if r := source.Load(); r != nil {
			p, ok = p.Merge(r.Position()), true
		}
	}
	if seen := t.seen.Load(); seen != nil {
		p, ok = p.Merge(*seen), true
	}
	return p, ok
}

// index returns the index that another source must have applied.
func (t *route) index() uint64 {
	p, _ := t.position()
	return p.Index
}

// note records the position of data from another source than local.
func (t *route) note(p replica.Position) {
	for {
		seen, next := t.seen.Load(), p
		if seen != nil {
			if next = seen.Merge(p); next == *seen {
				return
			}
		}
		if t.seen.CompareAndSwap(seen, &next) {
			return
		}
	}
}

// noteRemote records the position and the leader that another node has sent with its data.
func (t *route) noteRemote(p *peerv1.Position) {
	t.note(decodePosition(p))
	if locator := t.reader.locator; p.GetLeaderReplicaId() != 0 && p.GetTerm() > locator.Leader(t.shard).Term {
		locator.Learn(t.shard, p.GetTerm(), t.reader.catalog.NameOf(p.GetLeaderReplicaId()))
	}
}

// run keeps the feed supplied until ctx is done or the shard is deleted.
func (t *route) run(ctx context.Context) {
	for wait := minPause; ctx.Err() == nil; {
		changed := t.reader.catalog.Changed()
		if t.reader.catalog.Table().Deleted(t.shard) {
			t.choose(ctx, nil)
			t.reader.routes.Delete(t.shard)
			t.feed.Reset(nil, t.feed.Index()) // subscribers read again, and find the namespace gone
			return
		}
		serving := t.reader.locator.Serving(t.shard)
		t.choose(ctx, serving)
		if t.local.Load() == nil && t.needed() {
			if t.follow(ctx) {
				wait = minPause
			}
			pause.For(ctx, wait)
			wait = min(2*wait, maxPause)
			continue
		}
		var recheck <-chan time.Time
		if t.former.Load() != nil || t.local.Load() != serving {
			recheck = time.After(maxPause)
		}
		select {
		case <-changed:
		case <-t.wake:
		case <-recheck:
		case <-ctx.Done():
		}
	}
	t.feed.Close()
}

// choose makes a replica the source if it has caught up, and stops using any other. It may be nil.
func (t *route) choose(ctx context.Context, serving *replica.Replica) {
	if former := t.former.Load(); former != nil && former.Closed() {
		t.note(former.Position())
		t.former.Store(nil)
	}
	if local := t.local.Load(); local != nil && local != serving {
		t.setFed(false)
		t.detach()
		t.former.Store(local)
		t.local.Store(nil)
	}
	if serving == nil || t.local.Load() != nil || t.former.Load() != nil && t.former.Load() != serving {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	if serving.State().WaitApplied(ctx, t.index()) == nil {
		t.attach(serving)
	}
}

func (t *route) attach(local *replica.Replica) {
	t.local.Store(local)
	t.former.CompareAndSwap(local, nil)
	source, _ := local.Feed()
	t.detach = source.Relay(t.feed)
	t.setFed(true)
}

// needed reports whether the feed has subscribers, or is about to.
func (t *route) needed() bool {
	if t.arriving.Load() > 0 { // first, because a caller subscribes before it stops arriving
		return true
	}
	subscribed, _ := t.feed.Interest()
	return subscribed
}

func (t *route) setFed(fed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.fed:
		if !fed {
			t.fed = make(chan struct{})
		}
	default:
		if fed {
			close(t.fed)
		}
	}
}

func (t *route) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// subscribe calls begin when the feed has a source, so that a subscription does not begin with a reset.
func subscribe[T any](ctx context.Context, t *route, begin func() (T, error)) (none T, err error) {
	t.arriving.Add(1)
	defer t.arriving.Add(-1)
	if t.local.Load() != nil {
		return begin()
	}
	defer t.signal()
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	for {
		t.signal()
		t.mu.Lock()
		fed := t.fed
		t.mu.Unlock()
		select {
		case <-fed:
			return begin()
		case <-time.After(maxPause):
		case <-ctx.Done():
		}
		if err := t.giveUp(ctx); err != nil {
			return none, err
		}
	}
}

// giveUp returns why a call must end after a failed attempt, or nil if it may try again.
func (t *route) giveUp(ctx context.Context) error {
	switch {
	case t.reader.stopping.Err() != nil:
		return api.ErrStopped
	case ctx.Err() == nil:
		return t.reader.locator.Check(ctx, t.shard)
	case t.reader.locator.Leader(t.shard).Known:
		return api.ErrUnavailable
	}
	return api.ErrNoLeader
}
