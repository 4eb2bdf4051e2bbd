package store

import (
	"sync/atomic"

	"github.com/conclavehq/conclave/internal/keys"
)

// unwritten counts the bytes that are only in memtables. Pebble reports just their capacity.
//
// It assumes that a flush writes everything committed before it began. While flushes are behind,
// the count is therefore too low until the next one.
type unwritten struct{ committed, flushing, flushed atomic.Int64 }

func (u *unwritten) add(bytes int) { u.committed.Add(int64(bytes)) }
func (u *unwritten) beginFlush()   { u.flushing.Store(u.committed.Load()) }
func (u *unwritten) endFlush()     { u.flushed.Store(u.flushing.Load()) }

func (u *unwritten) bytes() int64 {
	flushed := u.flushed.Load() // first, so that the result is never negative
	return u.committed.Load() - flushed
}

// StateBytes returns the size of the tables in use, and of the writes that are still in memory.
// Unlike DiskBytes, it includes a write at once, and no file that is being deleted.
func (d *DB) StateBytes() int64 {
	if d.acquire() != nil {
		return 0
	}
	defer d.views.Done()
	return d.merged.bytes.Load() + d.log.memory.bytes() + d.tableBytes()
}

// MemoryBytes estimates how much was written to a cold table, in all namespaces, and is not in
// the files yet.
func (v *View) MemoryBytes(table keys.Table) int64 {
	return min(v.db.unflushed[laneOf(table)].Load(), v.db.log.memory.bytes())
}
