package store

import (
	"cmp"
	"fmt"
	"slices"
)

// Commit writes the batch. If it fails, the store must no longer be used, because its
// memory is ahead of the disk.
//
// When Commit returns, Pebble may not have the batch yet (merge.go). A failure to insert it is
// returned by a later Commit, and by every later View and Sync.
func (b *Batch) Commit() error {
	if b.err != nil {
		return b.err
	}
	defer b.reset()
	if b.empty() {
		return nil
	}
	d := b.db
	d.hotRecords.Store(int64(d.hot.Len()))
	if len(b.ranges) > 0 || len(b.copies) > 0 { // those apply to what Pebble has
		if err := d.settle(); err != nil {
			return fmt.Errorf("store: commit: %w", err)
		}
		d.recent.forget(b.ranges, d.nextCommit())
	}
	if copies := b.pendingCopies(); len(copies) > 0 {
		if err := b.ingest(copies, d.nextCommit()); err != nil {
			if d.log.checkDamage(err) {
				return ErrDamaged
			}
			d.log.Fatalf("cannot write a large commit: %v", err)
		}
		return nil
	}
	// The witness needs an fsync, so it is not updated under the lock that views take.
	if err := cmp.Or(b.merge(), d.updateWitness()); err != nil {
		return fmt.Errorf("store: commit: %w", err)
	}
	return nil
}

// Discard ends the batch without any of its changes.
func (b *Batch) Discard() {
	b.Rollback(0)
	b.reset()
}

// empty reports whether there is nothing to write.
func (b *Batch) empty() bool {
	for i := range b.cold {
		if len(b.cold[i].writes) > 0 {
			return false
		}
	}
	return len(b.dirty) == 0 && len(b.ranges) == 0 && len(b.copies) == 0
}

// merge adds the batch to the commits that wait for Pebble. It updates recent and gaps before Pebble
// has the changes.
func (b *Batch) merge() error {
	d, m := b.db, &b.db.merged
	m.mu.Lock()
	defer m.mu.Unlock()
	commit := d.nextCommit()
	add := func(r mergedRecord) {
		d.remember(r.key, r.value, commit)
		d.gaps.write(r.key, r.value)
		m.addLocked(r)
	}
	d.gaps.beginCommit(commit)
	for _, record := range b.dirty {
		add(mergedRecord{key: record.key, value: record.value, created: record.created})
	}
	for i := range b.cold {
		b.cold[i].each(func(w *write) { add(mergedRecord{key: w.key, value: w.value}) })
	}
	d.gaps.endCommit()
	if len(b.ranges) == 0 && m.bytes.Load() < m.limit {
		return nil
	}
	return d.beginInsertLocked(slices.Clone(b.ranges))
}

// reset empties the batch and keeps its memory.
func (b *Batch) reset() {
	for i := range b.cold {
		b.cold[i].reset()
	}
	b.jobs.reset()
	b.bodies.reset()
	clear(b.dirty)
	clear(b.changed)
	clear(b.undo)
	b.dirty, b.ranges, b.undo, b.err = b.dirty[:0], b.ranges[:0], b.undo[:0], nil
	b.copies, b.expansions, b.coldBytes = nil, nil, 0
	b.lastRead.key, b.lastRead.value = b.lastRead.key[:0], nil
	if cap(b.undo) > keptChanges {
		b.dirty, b.changed, b.undo = nil, nil, nil
	}
	b.changes++
	b.db.unlockHot()
}
