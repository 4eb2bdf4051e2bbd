package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// Commit writes the batch. If it fails, the store must no longer be used, because its
// memory is ahead of the disk.
//
// When Commit returns, a large batch may still be on its way into Pebble (aside.go). Its failure
// is then returned by the next Commit.
func (b *Batch) Commit() error {
	if b.err != nil {
		return b.err
	}
	defer b.reset()
	if b.empty() {
		return nil
	}
	d := b.db
	if err := d.settle(); err != nil {
		return fmt.Errorf("store: commit: %w", err)
	}
	number := d.commits.Load() + 1
	d.recent.forget(b.ranges, number)
	d.hotRecords.Store(int64(d.hot.Len()))
	if copies := b.pendingCopies(); len(copies) > 0 {
		if err := b.ingest(copies, number); err != nil {
			if d.log.checkDamage(err) {
				return ErrDamaged
			}
			d.log.Fatalf("cannot write a large commit: %v", err)
		}
		return nil
	}
	c := &commitment{number: number, batch: d.pebble.NewBatch()}
	if err := b.write(c); err != nil {
		return fmt.Errorf("store: commit: %w", errors.Join(err, c.batch.Close()))
	}
	if c.batch.Count() >= d.aside {
		d.insertAside(c)
		return nil
	}
	if err := d.insert(c); err != nil {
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
	for i := range b.lanes {
		if len(b.lanes[i].writes) > 0 {
			return false
		}
	}
	return len(b.dirty) == 0 && len(b.ranges) == 0 && len(b.copies) == 0
}

// write adds all changes to a Pebble batch: first the ranges, then the last value of
// every changed record, table by table. It updates recent and gaps before Pebble has
// the changes. It counts the bytes by cold table and by namespace.
func (b *Batch) write(c *commitment) error {
	out, commit := c.batch, c.number
	c.runs = b.db.runs[:0]
	gaps := &b.db.gaps
	gaps.beginCommit(commit)
	defer gaps.endCommit()
	for _, r := range b.ranges {
		if err := out.DeleteRange([]byte(r.from), []byte(r.to), nil); err != nil {
			return err
		}
	}
	// Pebble finds a key's position faster if it is next to the previous one.
	slices.SortFunc(b.dirty, func(x, y *hotRecord) int { return strings.Compare(x.key, y.key) })
	for _, record := range b.dirty {
		b.db.remember(record.key, record.value, commit)
		gaps.write(record.key, record.value)
		c.runs = countRecord(c.runs, record.key, record.value)
		if err := writeRecord(out, record.key, record.value); err != nil {
			return err
		}
	}
	for i := range b.lanes {
		err := b.lanes[i].each(func(w *write) error {
			b.db.remember(w.key, w.value, commit)
			gaps.write(w.key, w.value)
			c.runs = countRecord(c.runs, w.key, w.value)
			c.written[i] += int64(len(w.key) + len(w.value))
			return writeRecord(out, w.key, w.value)
		})
		if err != nil {
			return err
		}
	}
	b.db.runs = c.runs
	return nil
}

// writeRecord adds one record to a Pebble batch; a nil value deletes it.
func writeRecord(out *pebble.Batch, key string, value []byte) error {
	if value == nil {
		return out.Delete(bytesOf(key), nil)
	}
	return out.Set(bytesOf(key), value, nil)
}

// reset empties the batch and keeps its memory.
func (b *Batch) reset() {
	for i := range b.lanes {
		b.lanes[i].reset()
	}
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
}
