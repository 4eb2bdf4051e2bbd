package grant

import (
	"context"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// QueueKey identifies something of which a session can have only one hold or wait.
type QueueKey struct {
	Kind conclavev1.Lost_Kind
	Name string
	Hold *Grant // for upgrades and downgrades
}

// MutexQueue returns the key of a mutex.
func MutexQueue(name string) QueueKey { return QueueKey{Kind: conclavev1.Lost_KIND_MUTEX, Name: name} }

// Queues holds a session's requests back while a release or a cancellation with the same key continues in the
// background. They would find the session's own grant or wait.
type Queues struct {
	mu      sync.Mutex // protects blocked
	blocked map[QueueKey]*blockage
}

type blockage struct {
	count int
	over  chan struct{} // closed when count returns to 0
}

// Await waits until the keys are no longer blocked. It returns false if ctx is done first.
func (q *Queues) Await(ctx context.Context, keys ...QueueKey) bool {
	for _, key := range keys {
		q.mu.Lock()
		b := q.blocked[key]
		q.mu.Unlock()
		if b == nil {
			continue
		}
		select {
		case <-b.over:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// block holds requests back until the caller calls unblock.
func (q *Queues) block(keys ...QueueKey) (unblock func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.blocked == nil {
		q.blocked = make(map[QueueKey]*blockage)
	}
	for _, key := range keys {
		if q.blocked[key] == nil {
			q.blocked[key] = &blockage{over: make(chan struct{})}
		}
		q.blocked[key].count++
	}
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		for _, key := range keys {
			b := q.blocked[key]
			if b.count--; b.count == 0 {
				close(b.over)
				delete(q.blocked, key)
			}
		}
	}
}
