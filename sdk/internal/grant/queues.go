package grant

import (
	"context"
	"slices"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// QueueKey identifies a session's position in a wait queue. Requests with the same key cannot be
// told apart by a cancel.
type QueueKey struct {
	Kind conclavev1.Lost_Kind
	Name string
	Ask  uint64 // the number of a request for several mutexes, or for a share
	Hold *Grant // for upgrades and downgrades
}

// MutexQueue returns the key that every request for a mutex enters.
func MutexQueue(name string) QueueKey { return QueueKey{Kind: conclavev1.Lost_KIND_MUTEX, Name: name} }

// Queues tracks a session's requests by wait queue, so that undoing an abandoned request never
// releases what another request was granted.
type Queues struct {
	mu   sync.Mutex // protects used
	used map[QueueKey]queueUse
}

type queueUse struct {
	active    int           // requests whose callers wait
	abandoned int           // requests that are being undone, and releases in the background
	undone    chan struct{} // closed when abandoned returns to 0
}

// Enter counts an active request, once all abandoned ones are undone. It returns false if ctx is
// done first.
func (l *Queues) Enter(ctx context.Context, key QueueKey) bool {
	for ctx.Err() == nil {
		var undone chan struct{}
		l.update(key, func(u *queueUse) {
			if undone = u.undone; undone == nil {
				u.active++
			}
		})
		if undone == nil {
			return true
		}
		select {
		case <-undone:
		case <-ctx.Done():
		}
	}
	return false
}

// EnterMutexes is Enter for the plain requests of several mutexes, whose cancel releases any
// exclusive hold of the session. It sorts names, so that two callers cannot wait for each other.
// The caller calls leave in any case.
func (l *Queues) EnterMutexes(ctx context.Context, names []string) (leave func(), ok bool) {
	var entered []QueueKey
	leave = func() {
		for _, key := range entered {
			l.leave(key)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		key := MutexQueue(name)
		if !l.Enter(ctx, key) {
			return leave, false
		}
		entered = append(entered, key)
	}
	return leave, true
}

// leave ends an active request.
func (l *Queues) leave(key QueueKey) { l.update(key, func(u *queueUse) { u.active-- }) }

// block keeps new requests out of wait queues until the caller calls undone.
func (l *Queues) block(keys ...QueueKey) (undone func()) {
	for _, key := range keys {
		l.update(key, func(u *queueUse) {
			if u.abandoned++; u.abandoned == 1 {
				u.undone = make(chan struct{})
			}
		})
	}
	return func() {
		for _, key := range keys {
			l.update(key, func(u *queueUse) {
				if u.abandoned--; u.abandoned == 0 {
					close(u.undone)
					u.undone = nil
				}
			})
		}
	}
}

// Abandon turns an active request into an abandoned one, which also blocks more wait queues. The caller
// must call undone.
func (l *Queues) Abandon(key QueueKey, more ...QueueKey) (undone func()) {
	defer l.leave(key)
	return l.block(append(slices.Clip(more), key)...)
}

// busy reports whether there is an active request.
func (l *Queues) busy(key QueueKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used[key].active > 0
}

func (l *Queues) update(key QueueKey, change func(*queueUse)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	use := l.used[key]
	if change(&use); use == (queueUse{}) {
		delete(l.used, key)
		return
	}
	if l.used == nil {
		l.used = make(map[QueueKey]queueUse)
	}
	l.used[key] = use
}

// Contested reports whether canceling an abandoned wait for a mutex or an election could release
// the grant of another goroutine that uses the session. A request records its grant before it
// stops being active, hence the order.
func (s *Session) Contested(kind conclavev1.Lost_Kind, name string) bool {
	return s.Queues.busy(QueueKey{Kind: kind, Name: name}) || s.Grants.Has(kind, name)
}
