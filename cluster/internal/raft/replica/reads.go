package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/pipelining"
	"github.com/conclavehq/conclave/internal/pause"
)

// readTimeout is how long to wait for a ReadIndex before a retry. A follower that loses
// its leader does not learn that its request is lost.
const readTimeout = 2 * time.Second

// readPause is how long to wait after Raft drops a ReadIndex, as it does without a
// leader and right after an election.
const readPause = 10 * time.Millisecond

// reads makes reads linearizable: each is covered by a ReadIndex that began after it. Reads that
// arrive while the window is full share the next ReadIndex. One of them runs it for all, so a single
// read changes goroutines only for Raft. Time affects only when a ReadIndex starts.
type reads struct {
	// readIndex makes this replica catch up with what was committed when the call
	// began. It returns false if that failed, or if moved or covered was closed first.
	readIndex func(ctx context.Context, moved, covered <-chan struct{}) bool
	// moved is closed when the leader changes.
	moved func() <-chan struct{}
	// over is set once this replica does not run any more.
	over atomic.Bool

	mu struct {
		sync.Mutex
		// waiting is the group that new reads join. flying has the groups that accept no more reads,
		// oldest first.
		waiting   *readGroup
		flying    []*readGroup
		window    pipelining.Window
		roundTrip pipelining.RoundTrip
		// turn starts the waiting group when the window's pace admits it.
		turn *time.Timer
	}
}

// readGroup is a group of reads that share one ReadIndex.
type readGroup struct {
	// done is closed when the index is applied here.
	done chan struct{}
	// baton holds a token for the read that runs the group's ReadIndex.
	baton   chan struct{}
	members int // guarded by reads.mu; 0 once all have given up
}

func newReadGroup() *readGroup {
	return &readGroup{done: make(chan struct{}), baton: make(chan struct{}, 1)}
}

func newReads(readIndex func(ctx context.Context, moved, covered <-chan struct{}) bool, moved func() <-chan struct{}) *reads {
	r := &reads{readIndex: readIndex, moved: moved}
	r.mu.waiting = newReadGroup()
	return r
}

// wait blocks until this replica has applied everything that was acknowledged before
// the call.
func (r *reads) wait(ctx context.Context) error {
	r.mu.Lock()
	group := r.mu.waiting
	group.members++
	runs := r.launchLocked() != nil
	r.mu.Unlock()
	if !runs {
		select {
		case <-group.done:
			return nil
		case <-group.baton:
			runs = true
		case <-ctx.Done():
		}
	}
	if runs && r.run(ctx, group) {
		return nil
	}
	r.abandon(group, runs)
	return api.ErrUnavailable
}

// launchLocked closes the waiting group and returns it, if it has reads and the window admits it. The
// caller must run its ReadIndex or pass it the baton.
func (r *reads) launchLocked() *readGroup {
	group := r.mu.waiting
	if group.members == 0 {
		return nil
	}
	ok, wait := r.mu.window.Admit(time.Now(), r.mu.roundTrip.Estimate(), len(r.mu.flying))
	switch {
	case ok:
		r.mu.waiting, r.mu.flying = newReadGroup(), append(r.mu.flying, group)
		return group
	case wait == 0:
	case r.mu.turn == nil:
		r.mu.turn = time.AfterFunc(wait, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.launchNextLocked()
		})
	default:
		r.mu.turn.Reset(wait)
	}
	return nil
}

// launchNextLocked has a read of the waiting group run its ReadIndex, if the window admits it.
func (r *reads) launchNextLocked() {
	if group := r.launchLocked(); group != nil {
		group.baton <- struct{}{} // a group has only one
	}
}

// run runs a group's ReadIndex, retrying as long as that can help, and reports whether the group is done.
func (r *reads) run(ctx context.Context, group *readGroup) bool {
	for ctx.Err() == nil && !r.over.Load() {
		moved, began := r.moved(), time.Now()
		if r.readIndex(ctx, moved, group.done) {
			r.complete(group, began)
			return true
		}
		select {
		case <-group.done:
			return true
		default:
			pause.Unless(ctx, moved, readPause)
		}
	}
	return false
}

// complete ends a group whose ReadIndex succeeded, and the older ones: it began after their reads too.
// Dragonboat does not answer a follower's ReadIndex that a later one has confirmed.
func (r *reads) complete(group *readGroup, began time.Time) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.window.Observe(now.Sub(began))
	r.mu.roundTrip.Observe(now, now.Sub(began))
	covered := slices.Index(r.mu.flying, group) + 1
	for _, g := range r.mu.flying[:covered] {
		close(g.done)
	}
	r.mu.flying = slices.Delete(r.mu.flying, 0, covered)
	r.launchNextLocked()
}

// abandon removes a read that gives up. If it has the baton, another read of its group gets it.
func (r *reads) abandon(group *readGroup, hasBaton bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch group.members--; {
	case group.members == 0:
		r.mu.flying = slices.DeleteFunc(r.mu.flying, func(g *readGroup) bool { return g == group })
		r.launchNextLocked()
	case hasBaton:
		group.baton <- struct{}{}
	}
}

// Works waits until Raft responds to a ReadIndex request. For a follower any response counts,
// because its leader may be down. A leader has to apply the index, unless it steps down.
func (r *Replica) Works(ctx context.Context) error {
	for {
		answered, current := r.tryReadIndex(ctx)
		if answered && (current || !r.Leads()) {
			return r.machine.QueryAll(ctx, nil, nil) // opens the state
		}
		if !pause.For(ctx, readPause) {
			return ctx.Err()
		}
	}
}

// tryReadIndex reports whether Raft answered a ReadIndex at all, and whether this replica
// has applied the index.
func (r *Replica) tryReadIndex(ctx context.Context) (answered, current bool) {
	state, err := r.host.raft.readIndex(r.shard)
	if err != nil {
		return !errors.Is(err, dragonboat.ErrSystemBusy), false
	}
	select {
	case result := <-state.ResultC():
		state.Release()
		return true, result.Completed()
	case <-ctx.Done():
		return false, false
	}
}
