package model

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// space is the keys of a namespace with all of their versions.
type space struct {
	revision  core.Revision
	compacted core.Revision
	versions  map[string][]version // by key; each list oldest first
}

// version is a version of a key from a revision on; kv is nil if the key was deleted.
type version struct {
	from core.Revision
	kv   *logv1.KeyValue
}

// at returns a key as it was at a revision, nil if it did not exist.
func (s *space) at(key string, rev core.Revision) *logv1.KeyValue {
	var kv *logv1.KeyValue
	for _, v := range s.versions[key] {
		if v.from <= rev {
			kv = v.kv
		}
	}
	return kv
}

// within returns the keys that exist in a range at a revision, in order.
func (s *space) within(key, rangeEnd []byte, rev core.Revision) []*logv1.KeyValue {
	var found []*logv1.KeyValue
	for _, name := range slices.Sorted(maps.Keys(s.versions)) {
		if kv := s.at(name, rev); kv != nil && inRange([]byte(name), key, rangeEnd) {
			found = append(found, kv)
		}
	}
	return found
}

// inRange reports whether a key is in [from, end): one key when end is empty,
// no upper bound when it is one zero byte.
func inRange(key, from, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(key, from)
	case bytes.Equal(end, []byte{0}):
		return bytes.Compare(key, from) >= 0
	default:
		return bytes.Compare(key, from) >= 0 && bytes.Compare(key, end) < 0
	}
}

// Current implements core.Reader.
func (tx *Tx) Current(key []byte) *logv1.KeyValue {
	return tx.space.at(string(key), tx.space.revision).CloneVT()
}

// Compacted implements core.Reader.
func (tx *Tx) Compacted() core.Revision { return tx.space.compacted }

// HashKeys implements core.Reader. The real store computes another hash.
func (tx *Tx) HashKeys(revision core.Revision) uint32 {
	hash := fnv.New32a()
	for _, name := range slices.Sorted(maps.Keys(tx.space.versions)) {
		for _, v := range tx.space.versions[name] {
			if v.from <= revision {
				fmt.Fprintf(hash, "%q %d %v\n", name, v.from, v.kv)
			}
		}
	}
	return hash.Sum32()
}

// PutKey implements core.Tx.
func (tx *Tx) PutKey(key, value []byte, leaseID int64) { tx.write(key, value, leaseID, false) }

// MakeKey implements core.Tx.
func (tx *Tx) MakeKey(key, value []byte, leaseID int64) { tx.write(key, value, leaseID, true) }

func (tx *Tx) write(key, value []byte, leaseID int64, anew bool) {
	rev := tx.NextRevision()
	before := tx.Current(key)
	kv := &logv1.KeyValue{
		Key:            bytes.Clone(key),
		CreateRevision: int64(rev),
		ModRevision:    int64(rev),
		Version:        1,
		Value:          bytes.Clone(value),
		LeaseId:        leaseID,
	}
	if before != nil && !anew {
		kv.CreateRevision = before.CreateRevision
		kv.Version = before.Version + 1
	}
	tx.attach(before, kv)
	tx.change(key, version{from: rev, kv: kv})
	tx.emitKV(queryv1.KVEvent_TYPE_PUT, kv, before)
}

// DeleteKeys implements core.Tx.
func (tx *Tx) DeleteKeys(key, rangeEnd []byte) []*logv1.KeyValue {
	gone := tx.space.within(key, rangeEnd, tx.space.revision)
	for _, before := range gone {
		rev := tx.NextRevision()
		tx.attach(before, nil)
		tx.change(before.Key, version{from: rev})
		tx.emitKV(queryv1.KVEvent_TYPE_DELETE, &logv1.KeyValue{Key: before.Key, ModRevision: int64(rev)}, before)
	}
	return gone
}

// attach updates the table of keys attached to leases.
func (tx *Tx) attach(before, after *logv1.KeyValue) {
	row := func(kv *logv1.KeyValue) []byte {
		return append(keys.I64(keys.Prefix(tx.ns, keys.LeaseKeys), kv.LeaseId), kv.Key...)
	}
	if before.GetLeaseId() != 0 {
		tx.Delete(row(before))
	}
	if after.GetLeaseId() != 0 {
		tx.Set(row(after), []byte{})
	}
}

// change appends a version. If one command changes a key twice, only the last version
// is kept.
func (tx *Tx) change(key []byte, v version) {
	name := string(key)
	before := tx.space.versions[name]
	after := slices.Clone(before)
	if last := len(after) - 1; last >= 0 && after[last].from == v.from {
		after = after[:last]
	}
	tx.space.versions[name] = append(after, v)
	tx.undo = append(tx.undo, func() { tx.space.versions[name] = before })
}

func (tx *Tx) emitKV(kind queryv1.KVEvent_Type, kv, before *logv1.KeyValue) {
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Kv{Kv: &queryv1.KVEvent{
		Type: kind, Kv: kv.CloneVT(), Previous: before.CloneVT(),
	}}})
}

// DropKeys implements core.Tx.
func (tx *Tx) DropKeys(key, rangeEnd []byte) int64 { return int64(len(tx.DeleteKeys(key, rangeEnd))) }

// DropEach implements core.Tx.
func (tx *Tx) DropEach(keys [][]byte) (deleted int64) {
	for _, key := range keys {
		deleted += tx.DropKeys(key, nil)
	}
	return deleted
}

// KeysExceed implements core.Tx.
func (tx *Tx) KeysExceed(key, rangeEnd []byte, limit int) bool {
	found, tooLarge := tx.Range(&logv1.Range{Key: key, RangeEnd: rangeEnd})
	for _, kv := range found.GetKvs() {
		limit -= len(kv.GetKey()) + len(kv.GetValue())
	}
	return tooLarge != nil || limit < 0
}

// BeginCompaction implements core.Tx. The model compacts in one step.
func (tx *Tx) BeginCompaction(rev core.Revision, _ int) (removed int64, more bool) {
	return tx.CompactTo(rev), false
}

// Sweep implements core.Tx.
func (tx *Tx) Sweep(int) (more bool) { return false }

// CompactTo implements core.Tx. Keys stay readable as they were at rev.
func (tx *Tx) CompactTo(rev core.Revision) int64 {
	var removed int64
	for _, name := range slices.Sorted(maps.Keys(tx.space.versions)) {
		before := tx.space.versions[name]
		after := slices.Clone(before)
		for len(after) > 1 && after[1].from <= rev {
			if after[0].kv != nil {
				removed++
			}
			after = after[1:]
		}
		if after[0].kv == nil && after[0].from <= rev {
			after = after[1:]
		}
		if len(after) == 0 {
			delete(tx.space.versions, name)
		} else {
			tx.space.versions[name] = after
		}
		tx.undo = append(tx.undo, func() { tx.space.versions[name] = before })
	}
	compacted := tx.space.compacted
	tx.space.compacted = rev
	tx.undo = append(tx.undo, func() { tx.space.compacted = compacted })
	return removed
}
