package statemachine

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// DeletedBytes estimates how much of the files is left of deleted records: what Reclaim frees.
func (m *Machine) DeletedBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.DeletedBytes()
}

// HistoryBytes estimates the size on disk of the current versions of all keys, and of their
// history. Its cost does not depend on the number of keys.
func (m *Machine) HistoryBytes() (current, history int64) {
	view, err := m.view()
	if err != nil {
		return 0, 0
	}
	defer finishRead(view, &err)
	scanNamespaces(view, func(ns keys.Namespace, rec *storagev1.NamespaceRecord) {
		if rec.GetDropped() {
			return
		}
		current += view.FileBytes(keys.Prefix(ns, keys.Latest), keys.Prefix(ns, keys.History))
		history += view.FileBytes(keys.Prefix(ns, keys.History), keys.Prefix(ns, keys.LeaseKeys))
	})
	// A version that is replaced in memory was written to both tables.
	replaced := view.MemoryBytes(keys.History)
	current, history = current+max(0, view.MemoryBytes(keys.Latest)-replaced), history+replaced
	// Most of what is deleted and still in the files is history that was compacted.
	return current, max(0, history-m.DeletedBytes())
}

// ReclaimNamespace frees the disk space of a namespace's deleted records.
func (m *Machine) ReclaimNamespace(ctx context.Context, namespace uint32) error {
	m.hashes.finish(ctx)
	m.mu.RLock()
	db := m.mu.db
	m.mu.RUnlock()
	if db == nil {
		return ErrClosed
	}
	return db.ReclaimNamespace(ctx, keys.Namespace(namespace))
}

// sweepPatience is how long awaitSweeps waits for the next step, which needs a quorum.
const sweepPatience = 2 * time.Second

// sweeping reports whether a compaction may have steps left. Its timer is always overdue, but not at a
// fixed time, because a restored namespace has its own clock.
func (m *Machine) sweeping() bool {
	due, ok := m.NextDue()
	return ok && due < m.Clock()
}

// awaitSweeps waits while compactions make progress.
func (m *Machine) awaitSweeps(ctx context.Context) {
	for {
		applied := m.Applied()
		if !m.sweeping() {
			return
		}
		step, cancel := context.WithTimeout(ctx, sweepPatience)
		err := m.WaitApplied(step, applied+1)
		cancel()
		if err != nil {
			return
		}
	}
}

// HotBytes estimates the memory that the hot and derived tables take.
func (m *Machine) HotBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.HotBytes()
}

// EachMemoryUse visits the parts of HotBytes. visit must not call the machine.
func (m *Machine) EachMemoryUse(visit func(keys.MemoryUse)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db != nil {
		m.mu.db.EachMemoryUse(visit)
	}
}

// Unload frees the memory of the hot and derived tables. Afterwards, the machine may only be saved and closed.
func (m *Machine) Unload() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.db.Unload()
}
