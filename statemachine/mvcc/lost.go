package mvcc

import (
	"bytes"
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// metaLost is the field of keys.Meta with the revisions that are lost: the last one before
// them, and the first one after them.
const metaLost = 0x18

// Skip records that the revisions between last and next are lost. They were in use in
// another cluster, and what they changed is unknown.
func (kv KV) Skip(last, next int64) {
	kv.w.Set(keys.U64(lostPrefix(kv.ns), uint64(last)), encodeRevision(next))
}

func lostPrefix(ns keys.Namespace) []byte {
	return keys.U8(keys.Prefix(ns, keys.Meta), metaLost)
}

// lost returns the gap that a revision is in: the last revision before it and the first one
// after it. ok is false if the revision is not lost.
func (s Snapshot) lost(revision int64) (last, next int64, ok bool) {
	prefix := lostPrefix(s.ns)
	s.r.Walk(prefix, keys.After(prefix), func(key, record []byte) bool {
		before, _, err := keys.ReadU64(key[len(prefix):])
		check(err)
		last, next = int64(before), mustRevision(record)
		ok = revision > last && revision < next
		return !ok
	})
	return last, next, ok
}

func refuseLost(revision, next int64) *logv1.Refusal {
	return &logv1.Refusal{
		Reason:   logv1.Reason_REASON_COMPACTED,
		Detail:   fmt.Sprintf("revision %d was lost when the keys were restored; the first readable one is %d", revision, next),
		Revision: next,
	}
}

// Since walks all records of a namespace, in key order, as they would be after a finished
// compaction to a revision, which must not be below the compacted one.
func Since(r Reader, ns keys.Namespace, revision int64, visit func(key, value []byte) bool) {
	compacted, prefix := compactedKey(ns), keys.NamespacePrefix(ns)
	sweep, going := sweepKey(ns), true
	r.Walk(prefix, compacted, func(key, value []byte) bool {
		going = visit(key, value)
		return going
	})
	if !going || !visit(compacted, encodeRevision(revision)) {
		return
	}
	r.Walk(append(compacted, 0), keys.After(prefix), func(key, value []byte) bool {
		return gone(key, value, revision) || bytes.Equal(key, sweep) || visit(key, value)
	})
}

// gone reports whether a compaction to a revision removes a record.
func gone(key, value []byte, revision int64) bool {
	switch keys.TableOf(key) {
	case keys.History:
		end, _ := mustEnded(value)
		return end <= revision
	case keys.RevisionTimes:
		return bytes.Compare(key, periodKey(keys.NamespaceOf(key), revision)) > 0
	case keys.Revisions:
		at, _, err := keys.ReadU64(key[keys.HeaderLen:])
		check(err)
		return int64(at) < revision
	}
	return false
}
