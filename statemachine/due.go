package statemachine

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// dueTable has the time at which the first timer of each namespace is due, so that the
// leader proposes ExpireTimers exactly when its clock passes one.
type dueTable struct {
	// next is the earliest of all due times, nil if there is none.
	next atomic.Pointer[int64]
	// moved holds a token if next has changed since the last receive.
	moved chan struct{}

	mu    sync.Mutex
	order *btree.BTreeG[dueEntry]
	byNS  map[uint32]int64
}

type dueEntry struct {
	due       int64
	namespace uint32
}

func newDueTable() *dueTable {
	return &dueTable{
		moved: make(chan struct{}, 1),
		order: btree.NewBTreeGOptions(func(a, b dueEntry) bool {
			if a.due != b.due {
				return a.due < b.due
			}
			return a.namespace < b.namespace
		}, btree.Options{NoLocks: true}),
		byNS: make(map[uint32]int64),
	}
}

// set records a namespace's first due time; found is false if it has none.
func (t *dueTable) set(namespace uint32, due int64, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, had := t.byNS[namespace]
	if had == found && old == due {
		return
	}
	if had {
		t.order.Delete(dueEntry{due: old, namespace: namespace})
		delete(t.byNS, namespace)
	}
	if found {
		t.order.Set(dueEntry{due: due, namespace: namespace})
		t.byNS[namespace] = due
	}
	t.announceLocked()
}

// clear removes everything, before the timers of another state are loaded.
func (t *dueTable) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.order.Clear()
	clear(t.byNS)
	t.announceLocked()
}

// announceLocked updates next, and signals if it has changed.
func (t *dueTable) announceLocked() {
	old := t.next.Load()
	first, found := t.order.Min()
	switch {
	case !found && old == nil, found && old != nil && *old == first.due:
		return
	case !found:
		t.next.Store(nil)
	default:
		t.next.Store(&first.due)
	}
	t.signal()
}

// signal wakes the reader of moved.
func (t *dueTable) signal() {
	select {
	case t.moved <- struct{}{}:
	default:
	}
}

// NextDue returns the log clock, in milliseconds, at which the first timer of any
// namespace is due; ok is false if there is none.
func (m *Machine) NextDue() (due int64, ok bool) { return m.due.first() }

// NextLeaseDue is NextDue for the deadlines of leases alone.
func (m *Machine) NextLeaseDue() (due int64, ok bool) { return m.leaseDue.first() }

// first returns the earliest due time.
func (t *dueTable) first() (due int64, ok bool) {
	next := t.next.Load()
	if next == nil {
		return 0, false
	}
	return *next, true
}

// DueMoved returns a channel that holds a token if NextDue has changed since the last
// receive. It has one reader, the expiry loop of the shard's leader.
func (m *Machine) DueMoved() <-chan struct{} { return m.due.moved }

// DueNamespaces returns the namespaces with a timer due at or before a time, earliest
// first.
func (m *Machine) DueNamespaces(clock int64) []uint32 { return m.due.until(clock) }

// until returns the namespaces that are due at or before a time, earliest first.
func (t *dueTable) until(clock int64) []uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	var namespaces []uint32
	t.order.Scan(func(e dueEntry) bool {
		if e.due > clock {
			return false
		}
		namespaces = append(namespaces, e.namespace)
		return true
	})
	return namespaces
}

// RenewalDeadline returns the log clock at which the lease ends that an encoded command renews. ok is
// false for any other command, for a lease that has ended, and if the state cannot be read.
func (m *Machine) RenewalDeadline(command []byte) (ms int64, ok bool) {
	namespace, lease, ok := entry.Renewal(command)
	if !ok {
		return 0, false
	}
	view, err := m.view()
	if err != nil {
		return 0, false
	}
	defer finishRead(view, &err)
	remaining := core.ExpiresIn(m.newReader(context.Background(), view, keys.Namespace(namespace)), lease)
	return loadShard(view).GetClockMs() + remaining, remaining > 0 && view.Err() == nil
}
