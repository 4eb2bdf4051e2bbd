package store

import (
	"maps"

	"github.com/conclavehq/conclave/internal/keys"
)

// shrinkFrom is the number of records from which an index returns its memory when they are gone.
const shrinkFrom = 8 << 10

// index finds the records of sessions by hash. Most commands read them, in no order, so each level
// of the tree would be a cache miss. The zero value is ready.
type index struct {
	records map[string]*hotRecord
	// peak is the most records that the map has had.
	peak int
}

// indexed reports whether a record belongs in the index.
func indexed(key string) bool {
	table := keys.TableOf(bytesOf(key))
	return table == keys.Lease || table == keys.LeaseDeadline
}

func (x *index) add(record *hotRecord) {
	if !indexed(record.key) {
		return
	}
	if x.records == nil {
		x.records = make(map[string]*hotRecord)
	}
	x.records[record.key] = record
	x.peak = max(x.peak, len(x.records))
}

// remove replaces a map that has become mostly empty, because Go's maps do not shrink.
func (x *index) remove(key string) {
	if !indexed(key) {
		return
	}
	delete(x.records, key)
	if n := len(x.records); x.peak >= shrinkFrom && n < x.peak/8 {
		smaller := make(map[string]*hotRecord, n)
		maps.Copy(smaller, x.records)
		x.records, x.peak = smaller, n
	}
}
