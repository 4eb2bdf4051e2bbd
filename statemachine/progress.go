package statemachine

import (
	"context"
	"sync"
	"sync/atomic"

	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// progress is how far the replica has applied the log. The apply goroutine writes it;
// any goroutine may read it.
type progress struct {
	applied atomic.Uint64
	visible atomic.Uint64
	epoch   atomic.Uint64
	clock   atomic.Int64
	floor   atomic.Uint64

	floorRevision atomic.Uint64

	mu      sync.Mutex
	closed  bool
	waiters map[*waiter]struct{}
}

// waiter waits until an index is applied. done is closed when it is, or when the
// machine is closed.
type waiter struct {
	index uint64
	done  chan struct{}
}

// advance publishes the replica's progress and wakes the waiters that it satisfies.
func (p *progress) advance(shard *storagev1.ShardRecord) {
	p.epoch.Store(shard.GetEpoch())
	p.clock.Store(shard.GetClockMs())
	applied := shard.GetAppliedIndex()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied.Store(applied)
	for w := range p.waiters {
		if w.index <= applied {
			close(w.done)
			delete(p.waiters, w)
		}
	}
}

// wait blocks until the index is applied.
func (p *progress) wait(ctx context.Context, index uint64) error {
	if p.applied.Load() >= index {
		return nil
	}
	w := p.register(index)
	if w == nil {
		return ErrClosed
	}
	select {
	case <-w.done:
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waiters, w)
		p.mu.Unlock()
		return ctx.Err()
	}
	if p.applied.Load() < index {
		return ErrClosed
	}
	return nil
}

// register returns a waiter, nil if the machine is closed. If the index is already
// applied, the waiter is done.
func (p *progress) register(index uint64) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()

	w := &waiter{index: index, done: make(chan struct{})}
	if p.applied.Load() >= index {
		close(w.done)
		return w
	}
	if p.closed {
		return nil
	}
	if p.waiters == nil {
		p.waiters = make(map[*waiter]struct{})
	}
	p.waiters[w] = struct{}{}
	return w
}

// close wakes all waiters. Later waits fail unless their index is applied.
func (p *progress) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for w := range p.waiters {
		close(w.done)
	}
	clear(p.waiters)
}

// Applied returns the index of the last applied log entry. Queries see its changes.
func (m *Machine) Applied() uint64 { return m.progress.applied.Load() }

// Visible returns an index after which no query has seen an entry. Like the floor, it is raised
// before a commit can be read, so it may be ahead of Applied.
func (m *Machine) Visible() uint64 { return m.progress.visible.Load() }

// WaitApplied waits until the log entry at an index is applied.
func (m *Machine) WaitApplied(ctx context.Context, index uint64) error {
	return m.progress.wait(ctx, index)
}

// Epoch returns the term of the last leader that claimed the shard.
func (m *Machine) Epoch() uint64 { return m.progress.epoch.Load() }

// Clock returns the log clock in milliseconds.
func (m *Machine) Clock() int64 { return m.progress.clock.Load() }
