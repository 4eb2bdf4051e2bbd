package conclave

import (
	"context"
	"slices"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// lineKey identifies a session's position in a wait queue. Requests with the same key cannot be
// told apart by a cancel.
type lineKey struct {
	kind conclavev1.Lost_Kind
	name string
	ask  uint64 // the number of a request for several mutexes, or for a share
	hold *grant // for upgrades and downgrades
}

// mutexLine returns the key that every request for a mutex enters.
func mutexLine(name string) lineKey { return lineKey{kind: conclavev1.Lost_KIND_MUTEX, name: name} }

// lines tracks a session's requests by wait queue, so that undoing an abandoned request never
// releases what another request was granted.
type lines struct {
	mu   sync.Mutex // protects used
	used map[lineKey]lineUse
}

type lineUse struct {
	active    int           // requests whose callers wait
	abandoned int           // requests that are being undone, and releases in the background
	undone    chan struct{} // closed when abandoned returns to 0
}

// enter counts an active request, once all abandoned ones are undone. It returns false if ctx is
// done first.
func (l *lines) enter(ctx context.Context, key lineKey) bool {
	for ctx.Err() == nil {
		var undone chan struct{}
		l.update(key, func(u *lineUse) {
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

// enterMutexes is enter for the plain requests of several mutexes, whose cancel releases any
// exclusive hold of the session. It sorts names, so that two callers cannot wait for each other.
// The caller calls leave in any case.
func (l *lines) enterMutexes(ctx context.Context, names []string) (leave func(), ok bool) {
	var entered []lineKey
	leave = func() {
		for _, key := range entered {
			l.leave(key)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		key := mutexLine(name)
		if !l.enter(ctx, key) {
			return leave, false
		}
		entered = append(entered, key)
	}
	return leave, true
}

// leave ends an active request.
func (l *lines) leave(key lineKey) { l.update(key, func(u *lineUse) { u.active-- }) }

// block keeps new requests out of wait queues until the caller calls undone.
func (l *lines) block(keys ...lineKey) (undone func()) {
	for _, key := range keys {
		l.update(key, func(u *lineUse) {
			if u.abandoned++; u.abandoned == 1 {
				u.undone = make(chan struct{})
			}
		})
	}
	return func() {
		for _, key := range keys {
			l.update(key, func(u *lineUse) {
				if u.abandoned--; u.abandoned == 0 {
					close(u.undone)
					u.undone = nil
				}
			})
		}
	}
}

// abandon turns an active request into an abandoned one, which also blocks more wait queues. The caller
// must call undone.
func (l *lines) abandon(key lineKey, more ...lineKey) (undone func()) {
	defer l.leave(key)
	return l.block(append(slices.Clip(more), key)...)
}

// busy reports whether there is an active request.
func (l *lines) busy(key lineKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.used[key].active > 0
}

func (l *lines) update(key lineKey, change func(*lineUse)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	use := l.used[key]
	if change(&use); use == (lineUse{}) {
		delete(l.used, key)
		return
	}
	if l.used == nil {
		l.used = make(map[lineKey]lineUse)
	}
	l.used[key] = use
}

// contested reports whether canceling an abandoned wait for a mutex or an election could release
// the grant of another goroutine that uses the session. A request records its grant before it
// stops being active, hence the order.
func (s *liveSession) contested(kind conclavev1.Lost_Kind, name string) bool {
	return s.lines.busy(lineKey{kind: kind, name: name}) || s.grants.has(kind, name)
}
