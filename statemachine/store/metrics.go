package store

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Metrics are the metrics of a DB.
type Metrics struct {
	// DiskBytes is the size of all files.
	DiskBytes int64
	// HotRecords counts the records kept in memory, as of the last commit.
	HotRecords int64
	// MemTableBytes is the size of the memtables, which are not on disk.
	MemTableBytes int64
	// CacheHits and CacheMisses count block reads of the (shared) cache.
	CacheHits, CacheMisses int64
	// Flushes and Compactions count finished background writes.
	Flushes, Compactions int64
	// CompactionDebtBytes is how much compactions still have to read.
	CompactionDebtBytes int64
	// ReadAmplification is how many sorted runs a range read merges.
	ReadAmplification int
}

// Metrics returns the current metrics, all zero once the DB is closed.
func (d *DB) Metrics() Metrics {
	if d.acquire() != nil {
		return Metrics{}
	}
	defer d.views.Done()
	m := d.pebble.Metrics()
	return Metrics{
		// Pebble does not restore the local size of blob files when it opens a DB.
		DiskBytes:           int64(m.DiskSpaceUsage() - m.BlobFiles.Local.LiveSize + m.BlobFiles.LiveSize),
		HotRecords:          d.hotRecords.Load(),
		MemTableBytes:       int64(m.MemTable.Size),
		CacheHits:           m.BlockCache.Hits,
		CacheMisses:         m.BlockCache.Misses,
		Flushes:             m.Flush.Count,
		Compactions:         m.Compact.Count,
		CompactionDebtBytes: int64(m.Compact.EstimatedDebt),
		ReadAmplification:   m.ReadAmp(),
	}
}

// DiskBytes returns the size of all files.
func (d *DB) DiskBytes() int64 { return d.Metrics().DiskBytes }

// RecordBytes estimates the size of all records. It exceeds DiskBytes if they compress
// well, and includes those that compactions have yet to remove. It returns 0 if it cannot
// tell.
func (d *DB) RecordBytes() int64 {
	if d.acquire() != nil {
		return 0
	}
	defer d.views.Done()
	levels, err := d.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		return 0
	}
	bytes := int64(d.pebble.Metrics().MemTable.Size)
	for _, tables := range levels {
		for _, table := range tables {
			bytes += int64(table.Properties.RawKeySize + table.Properties.RawValueSize)
		}
	}
	return bytes
}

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
	return min(v.db.unflushed[coldIndex(table)].Load(), v.db.log.memory.bytes())
}
