package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// metaSweep is the field of keys.Meta with the position of an unfinished compaction.
const metaSweep = 0x17

// position is the place of a change in keys.Revisions.
type position struct {
	revision int64
	number   uint32
}

func (p position) key(ns keys.Namespace) []byte { return revisionKey(ns, p.revision, p.number) }

// Compact removes the history before a revision and returns the number of removed versions. Its
// cost is proportional to the number of changes since the last compaction; see BeginCompaction.
func (kv KV) Compact(revision int64) (removed int64) {
	removed, _ = kv.BeginCompaction(revision, math.MaxInt)
	return removed
}

// BeginCompaction makes the history before a revision unreadable, and removes the first limit
// changes with the versions that they ended. If more is set, Sweep must remove the rest. Reads,
// watches and hashes do not depend on how far the sweep is.
func (kv KV) BeginCompaction(revision int64, limit int) (removed int64, more bool) {
	next, pending := kv.sweepPosition()
	if !pending {
		// The changes of the last compacted revision were kept, but not the versions that they ended.
		next = position{revision: kv.Compacted() + 1}
	}
	kv.w.Set(compactedKey(kv.ns), encodeRevision(revision))
	return kv.sweep(position{}, next, revision, limit)
}

// Sweep continues a compaction by up to limit changes, and reports whether more remain.
func (kv KV) Sweep(limit int) (more bool) {
	next, pending := kv.sweepPosition()
	if pending {
		_, more = kv.sweep(next, next, kv.Compacted(), limit)
	}
	return more
}

// sweep removes the versions that up to limit changes ended, from next on and up to those of the
// compacted revision. It removes the change records from first on, except those of the compacted
// revision, at which a watch may start. Steps delete disjoint ranges, because Pebble's cost for
// overlapping range tombstones is quadratic.
func (kv KV) sweep(first, next position, compacted int64, limit int) (removed int64, more bool) {
	var gone [][]byte
	kv.w.Walk(next.key(kv.ns), revisionKey(kv.ns, compacted+1, 0), func(at, record []byte) bool {
		if more = limit == 0; more {
			next = mustPosition(at[keys.HeaderLen:])
			return false
		}
		limit--
		if c := mustChange(record); c.previous != 0 {
			gone = append(gone, historyKey(kv.ns, c.key, c.previous))
		}
		return true
	})
	for _, key := range gone {
		kv.w.Delete(key)
	}
	end := position{revision: compacted}
	if more && next.revision < compacted {
		end = next
	}
	if from, to := first.key(kv.ns), end.key(kv.ns); bytes.Compare(from, to) < 0 {
		kv.w.DeleteRange(from, to)
	}
	if more {
		kv.w.Set(sweepKey(kv.ns), append([]byte{formatV1}, next.key(kv.ns)[keys.HeaderLen:]...))
	} else {
		kv.w.Delete(sweepKey(kv.ns))
	}
	return int64(len(gone)), more
}

// sweepPosition returns the first change that an unfinished compaction has not processed.
func (s Snapshot) sweepPosition() (next position, pending bool) {
	record := s.r.Get(sweepKey(s.ns))
	if record == nil {
		return next, false
	}
	f := fields{rest: record}
	f.format()
	check(f.err)
	return mustPosition(f.rest), true
}

func sweepKey(ns keys.Namespace) []byte { return keys.U8(keys.Prefix(ns, keys.Meta), metaSweep) }

// mustPosition decodes the columns of a key of keys.Revisions.
func mustPosition(columns []byte) position {
	if len(columns) != 8+4 {
		check(errMalformed)
	}
	return position{revision: int64(binary.BigEndian.Uint64(columns)), number: binary.BigEndian.Uint32(columns[8:])}
}
