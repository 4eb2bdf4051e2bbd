package store

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// FileBytes estimates the size of the records in [from, to) in the files, without those that
// are only in memory. It costs a look at a few tables.
func (v *View) FileBytes(from, to []byte) int64 {
	bytes, err := v.db.pebble.EstimateDiskUsage(from, to)
	if err != nil { // only for a span out of order
		return 0
	}
	return int64(bytes)
}

// SpanBytes estimates the size on disk of the records of a cold table in [from, to),
// without reading them. Replaced and deleted records count until their files are
// rewritten. Records that are only in memory count wherever they are in the table. It
// uses the current files, not those of the view.
func (v *View) SpanBytes(from, to []byte) int64 {
	if bytes.Compare(from, to) >= 0 {
		return 0
	}
	d := v.db
	// Read this first: what is flushed meanwhile then counts twice, not never.
	inMemory := min(d.unflushed[coldIndex(keys.TableOf(from))].Load(), d.PendingBytes())
	onDisk, err := d.pebble.EstimateDiskUsage(from, to)
	if err != nil { // only for a span out of order, which is excluded above
		return d.DiskBytes()
	}
	return int64(onDisk) + inMemory
}

// sampledRecords is how many records SeparatedBytes visits.
const sampledRecords = 1000

// SeparatedBytes returns the size, before compression, of the values in blob files among the first
// records of [from, to), without reading them. SpanBytes can miss most of it: for a part of a table,
// Pebble assumes that all its keys have values of the same size.
func (v *View) SeparatedBytes(from, to []byte) (size int64) {
	if bytes.Compare(from, to) >= 0 {
		return 0
	}
	visited := 0
	v.walk(from, to, func(iter *pebble.Iterator) bool {
		if lazy := iter.LazyValue(); lazy.Fetcher != nil {
			size += int64(lazy.Len())
		}
		visited++
		return visited < sampledRecords
	})
	return size
}
