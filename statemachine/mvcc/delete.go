package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// deleteOverhead is about how much memory deleting a key takes in addition to its record.
const deleteOverhead = 256

// Copier is a Writer that can copy a range of records without holding them in memory. See
// store.Batch.CopyRange.
type Copier interface {
	Writer
	CopyRange(from, to, targetFrom, targetTo []byte, convert converter)
	CopyRecords(only [][]byte, targetFrom, targetTo []byte, convert converter)
	Overfull() bool
}

// LargeBytes is the size from which a value is copied into the history without being held in memory,
// once the Copier is overfull. A log entry of many small commands can replace any amount of data.
const LargeBytes = 16 << 10

// converter turns a record of a copy's source into one of its target.
type converter = func(index int, key, value []byte) (_, _ []byte)

// Delete deletes one key, or the keys in [key, rangeEnd), at a revision and returns the
// events in key order. number is the number of earlier events of the revision. The
// caller must check that none of the keys has changed at this revision.
func (kv KV) Delete(revision int64, number uint32, key, rangeEnd []byte) []*queryv1.KVEvent {
	events, _ := kv.DeleteLarge(revision, number, key, rangeEnd, math.MaxInt)
	return events
}

// DeleteLarge is Delete with bounded memory. If the keys take more than limit bytes and the Writer
// is a Copier, it returns no events, only the number of deleted keys. The stored records are the
// same either way.
func (kv KV) DeleteLarge(revision int64, number uint32, key, rangeEnd []byte, limit int) (events []*queryv1.KVEvent, deleted int64) {
	copier, canStream := kv.w.(Copier)
	if !canStream {
		limit = math.MaxInt
	}
	sp := spanOf(key, rangeEnd)
	all, complete := kv.find(sp, limit)
	if !complete {
		return nil, kv.stream(copier, revision, number, sp)
	}
	for _, found := range all {
		old := kv.end(revision, found.key, found.record)
		kv.w.Delete(latestKey(kv.ns, found.key))
		kv.recordChange(revision, number, change{
			kind: queryv1.KVEvent_TYPE_DELETE, previous: old.mod, key: found.key,
		})
		kv.detach(old.lease, found.key)
		events = append(events, &queryv1.KVEvent{
			Type:     queryv1.KVEvent_TYPE_DELETE,
			Kv:       &logv1.KeyValue{Key: found.key, ModRevision: revision},
			Previous: old.keyValue(found.key),
		})
		number++
	}
	return events, int64(len(events))
}

// stream deletes the keys of a span. The Copier writes their history when it commits.
func (kv KV) stream(w Copier, revision int64, number uint32, sp span) (deleted int64) {
	from, to := sp.latest(kv.ns)
	w.Walk(from, to, func(at, record []byte) bool {
		key := at[keys.HeaderLen:]
		kv.detach(mustEnd(revision, key, record).lease, key)
		deleted++
		return true
	})

	kv.copyEnded(revision, number, uint32(deleted), sp, func(targetFrom, targetTo []byte, convert converter) {
		w.CopyRange(from, to, targetFrom, targetTo, convert)
	})
	w.DeleteRange(from, to)
	return deleted
}

// DeleteEach deletes keys, which must ascend, without holding their values in memory, and returns how
// many existed. The Writer must be a Copier. The stored records are the same as if Delete were called
// for each key.
func (kv KV) DeleteEach(revision int64, number uint32, all [][]byte) (deleted int64) {
	w, stored := kv.w.(Copier), make([][]byte, 0, len(all))
	for _, key := range all {
		at := latestKey(kv.ns, key)
		if record := w.Get(at); record != nil {
			kv.detach(mustEnd(revision, key, record).lease, key)
			stored = append(stored, at)
		}
	}
	if len(stored) == 0 {
		return 0
	}
	sp := spanOf(all[0], append(bytes.Clone(all[len(all)-1]), 0))
	kv.copyEnded(revision, number, uint32(len(stored)), sp, func(targetFrom, targetTo []byte, convert converter) {
		w.CopyRecords(stored, targetFrom, targetTo, convert)
	})
	for _, at := range stored {
		w.Delete(at)
	}
	return int64(len(stored))
}

// copyEnded writes the history and the changes of deleted keys, by copying their current versions.
func (kv KV) copyEnded(revision int64, number, deleted uint32, sp span, copyTo func(from, to []byte, convert converter)) {
	ns := kv.ns
	var buffer []byte // a converted record is valid until the next one
	historyFrom, historyTo := sp.history(ns)
	copyTo(historyFrom, historyTo, func(_ int, at, record []byte) (_, _ []byte) {
		buffer = keys.Escaped(keys.AppendPrefix(buffer[:0], ns, keys.History), at[keys.HeaderLen:])
		buffer = keys.NewestFirst(buffer, mustLatest(record).mod)
		size := len(buffer)
		buffer = append(binary.AppendUvarint(append(buffer, formatV1), uint64(revision)), record[1:]...)
		return buffer[:size], buffer[size:]
	})
	first, end := revisionKey(ns, revision, number), revisionKey(ns, revision, number+deleted)
	copyTo(first, end, func(index int, at, record []byte) (_, _ []byte) {
		c := change{kind: queryv1.KVEvent_TYPE_DELETE, previous: mustLatest(record).mod, key: at[keys.HeaderLen:]}
		place := revisionKeyWith(ns, revision, number+uint32(index), len(c.key))
		return place, c.encode(place)
	})
}

// found is a live key and its record.
type found struct{ key, record []byte }

// find returns the live keys in a span, unless deleting them takes more than limit bytes.
func (kv KV) find(s span, limit int) (all []found, complete bool) {
	if s.single {
		if record := kv.w.Get(latestKey(kv.ns, s.from)); record != nil {
			all = append(all, found{key: s.from, record: record})
		}
		return all, true
	}
	if s.empty() {
		return nil, true
	}
	from, to := s.latest(kv.ns)
	kv.w.Walk(from, to, func(key, record []byte) bool {
		all = append(all, found{key: bytes.Clone(key[keys.HeaderLen:]), record: bytes.Clone(record)})
		limit -= len(key) + len(record) + deleteOverhead
		return limit >= 0
	})
	return all, limit >= 0
}

// Exceeds reports whether the current keys and values in [key, rangeEnd) have more than limit bytes.
// It reads no more than that.
func (s Snapshot) Exceeds(key, rangeEnd []byte, limit int) bool {
	sp := spanOf(key, rangeEnd)
	if sp.single || sp.empty() {
		return false // the limits of a request are lower
	}
	from, to := sp.latest(s.ns)
	s.r.Walk(from, to, func(at, record []byte) bool {
		limit -= len(at) - keys.HeaderLen + len(mustLatest(record).value)
		return limit >= 0
	})
	return limit < 0
}
