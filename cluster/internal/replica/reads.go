package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/internal/pause"
)

// readTimeout is how long to wait for a ReadIndex before a retry. A follower that loses
// its leader does not learn that its request is lost.
const readTimeout = 2 * time.Second

// readPause is how long to wait after Raft drops a ReadIndex, as it does without a
// leader and right after an election.
const readPause = 10 * time.Millisecond

// reads makes reads linearizable. One ReadIndex is in flight at a time, and reads that
// arrive meanwhile share the next one, so each is covered by a ReadIndex that began
// after it. One of the waiting reads runs it for all of them, so a single read changes
// goroutines only for Raft.
type reads struct {
	// readIndex makes this replica catch up with what was committed when the call
	// began. It returns false if that failed.
	readIndex func(ctx context.Context, moved <-chan struct{}) bool
	// moved is closed when the leader changes.
	moved func() <-chan struct{}
	// over is set once this replica does not run any more.
	over atomic.Bool

	mu struct {
		sync.Mutex
		waiting *readGroup
		asking  bool // a read runs a ReadIndex, or has the baton
	}
}

// readGroup is a group of reads that share one ReadIndex.
type readGroup struct {
	// done is closed when the index is applied here.
	done chan struct{}
	// baton holds a token for the read that runs the next ReadIndex.
	baton   chan struct{}
	members int // guarded by reads.mu; 0 once all have given up
}

func newReadGroup() *readGroup {
	return &readGroup{done: make(chan struct{}), baton: make(chan struct{}, 1)}
}

func newReads(readIndex func(context.Context, <-chan struct{}) bool, moved func() <-chan struct{}) *reads {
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
	asks := !r.mu.asking
	r.mu.asking = true
	r.mu.Unlock()
	if asks {
		return r.readIndexFor(ctx, group)
	}
	select {
	case <-group.done:
		return nil
	case <-group.baton:
		return r.readIndexFor(ctx, group)
	case <-ctx.Done():
	}
	r.abandon(group)
	return api.ErrUnavailable
}

// readIndexFor runs a ReadIndex for a group, retrying as long as that can help, and then
// passes the baton to a read that still waits.
func (r *reads) readIndexFor(ctx context.Context, group *readGroup) error {
	r.mu.Lock()
	if group == r.mu.waiting {
		r.mu.waiting = newReadGroup()
	}
	r.mu.Unlock()
	for ctx.Err() == nil && !r.over.Load() {
		moved := r.moved()
		if r.readIndex(ctx, moved) {
			close(group.done)
			r.passBaton(nil)
			return nil
		}
		pause.Unless(ctx, moved, readPause)
	}
	r.mu.Lock()
	group.members--
	r.mu.Unlock()
	r.passBaton(group)
	return api.ErrUnavailable
}

// abandon removes a read that timed out. If the read was just given the baton, it
// passes it on.
func (r *reads) abandon(group *readGroup) {
	r.mu.Lock()
	group.members--
	r.mu.Unlock()
	select {
	case <-group.baton:
		r.passBaton(group)
	default:
	}
}

// passBaton has a member of a group run the next ReadIndex, or a member of the waiting
// group if that group is nil or empty.
func (r *reads) passBaton(group *readGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if group == nil || group.members == 0 {
		group = r.mu.waiting
	}
	if group.members == 0 {
		r.mu.asking = false
		return
	}
	group.baton <- struct{}{} // there is only one baton
}
