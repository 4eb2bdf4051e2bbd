package mvcc

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// stopEvery is how many records are hashed between calls of stopped.
const stopEvery = 1024

// Hash hashes the versions and changes up to a revision that are not compacted. Later
// writes do not matter, so replicas that are compacted to the same revision have the
// same hash, even if some are behind. It uses little memory. ok is false if stopped
// returned true or a read failed.
//
// Nodes of different versions compare their hashes, so the input of a hash must not
// change.
//
// A version may be current on one replica and in the history of another, so the hash is
// the sum of the records' hashes, which does not depend on their order.
func (s Snapshot) Hash(revision int64, stopped func() bool) (hash uint32, ok bool) {
	h := hasher{snapshot: s, revision: revision, stopped: stopped}
	h.next, h.sweeping = s.sweepPosition()
	h.compacted = s.Compacted()
	h.current()
	h.ended()
	h.changes()
	if h.stop || s.r.Err() != nil {
		return 0, false
	}
	mixed := xxhash.Sum64(binary.BigEndian.AppendUint64(h.scratch[:0], h.sum))
	return uint32(mixed ^ mixed>>32), true
}

// hasher computes a hash.
type hasher struct {
	snapshot Snapshot
	revision int64
	stopped  func() bool
	seen     int
	stop     bool
	// While sweeping, the records from next up to the compacted revision await their removal.
	sweeping  bool
	next      position
	compacted int64

	sum     uint64
	record  xxhash.Digest
	scratch []byte
}

// The kinds of records in a hash.
const (
	hashedVersion = 'v'
	hashedChange  = 'c'
)

// current adds the current versions.
func (h *hasher) current() {
	prefix := keys.Prefix(h.snapshot.ns, keys.Latest)
	h.walk(prefix, keys.After(prefix), func(key, record []byte) {
		if v := mustLatest(record); v.mod <= h.revision {
			h.add(hashedVersion, key[keys.HeaderLen:], v.value, v.create, v.mod, v.number, v.lease)
		}
	})
}

// ended adds the versions that were replaced or deleted, before or after the revision.
func (h *hasher) ended() {
	prefix := keys.Prefix(h.snapshot.ns, keys.History)
	h.walk(prefix, keys.After(prefix), func(place, record []byte) {
		end, v := mustEnded(record)
		if v.mod > h.revision || h.sweeping && h.next.revision <= end && end <= h.compacted {
			return
		}
		key, _, err := keys.Unescape(place[keys.HeaderLen:])
		check(err)
		h.add(hashedVersion, key, v.value, v.create, v.mod, v.number, v.lease)
	})
}

// changes adds the changes with their revisions and order.
func (h *hasher) changes() {
	from, to := revisionKey(h.snapshot.ns, 0, 0), revisionKey(h.snapshot.ns, h.revision+1, 0)
	if h.sweeping {
		from = revisionKey(h.snapshot.ns, min(h.compacted, h.revision+1), 0)
	}
	h.walk(from, to, func(at, record []byte) {
		c := mustChange(record)
		h.add(hashedChange, c.key, at[keys.HeaderLen:], int64(c.kind), c.previous)
	})
}

func (h *hasher) walk(from, to []byte, visit func(key, record []byte)) {
	if h.stop {
		return
	}
	h.snapshot.r.Walk(from, to, func(key, record []byte) bool {
		if h.seen++; h.seen%stopEvery == 0 && h.stopped() {
			h.stop = true
			return false
		}
		visit(key, record)
		return true
	})
}

// add adds the hash of a record: kind, numbers, the key with its length, and the rest.
func (h *hasher) add(kind byte, key, rest []byte, numbers ...int64) {
	b := append(h.scratch[:0], kind)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	b = binary.BigEndian.AppendUint64(b, uint64(len(key)))
	h.scratch = b
	h.record.Reset()
	_, _ = h.record.Write(b)
	_, _ = h.record.Write(key)
	_, _ = h.record.Write(rest)
	h.sum += h.record.Sum64()
}
