package mvcc

import (
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Writer is a Reader that can be changed, such as a store.Batch. It keeps the slices
// passed to Set.
type Writer interface {
	Reader
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, to []byte)
}

// KV changes the keys of a namespace. It has no state of its own, so undoing the
// Writer's changes undoes everything.
type KV struct {
	Snapshot
	w Writer
}

// New returns the keys of a namespace in w.
func New(w Writer, ns keys.Namespace) KV { return KV{Snapshot: Read(w, ns), w: w} }

// Put writes a version of a key at a revision, and returns the event if wanted is set.
// number is the number of earlier events of the revision. The caller must check that
// the key has not changed at this revision, and that the lease exists. The event shares
// its key and value with the record, so they must not be changed.
func (kv KV) Put(revision int64, number uint32, key, value []byte, lease int64, wanted bool) *queryv1.KVEvent {
	next := version{create: revision, mod: revision, number: 1, lease: lease, value: value}
	return kv.write(number, key, next, true, wanted)
}

// Make is Put of a key's first version. If the key exists, its current version ends.
func (kv KV) Make(revision int64, number uint32, key, value []byte, lease int64, wanted bool) *queryv1.KVEvent {
	next := version{create: revision, mod: revision, number: 1, lease: lease, value: value}
	return kv.write(number, key, next, false, wanted)
}

// write writes a version and ends the current one, if there is one. If counted is set,
// the new one continues the numbers of that one.
func (kv KV) write(number uint32, key []byte, next version, counted, wanted bool) *queryv1.KVEvent {
	at := latestKeyWith(kv.ns, key, len(next.value))
	var old version
	if record := kv.w.Get(at); record != nil {
		old = kv.end(next.mod, key, record)
		if counted {
			next.create, next.number = old.create, old.number+1
		}
	}
	record := encodeLatest(at, next)
	kv.w.Set(at, record)
	kv.recordChange(next.mod, number, change{kind: queryv1.KVEvent_TYPE_PUT, previous: old.mod, key: key})
	kv.attach(old.lease, next.lease, key)
	if !wanted {
		return nil
	}
	key, next.value = slices.Clip(at[keys.HeaderLen:]), slices.Clip(record[len(record)-len(next.value):])
	event := &queryv1.KVEvent{Type: queryv1.KVEvent_TYPE_PUT, Kv: next.keyValue(key)}
	if old.mod != 0 {
		event.Previous = old.keyValue(key)
	}
	return event
}

// end moves the current version of a key to the history and returns it. The caller then replaces or
// deletes that version.
func (kv KV) end(revision int64, key, record []byte) version {
	old := mustEnd(revision, key, record)
	if len(record) >= LargeBytes {
		if w, ok := kv.w.(Copier); ok && w.Overfull() {
			at := slices.Clip(historyKey(kv.ns, key, old.mod))
			w.CopyRecords([][]byte{latestKey(kv.ns, key)}, at, append(at, 0), func(_ int, _, record []byte) (_, _ []byte) {
				return at, encodeEnded(at, revision, record)
			})
			return old
		}
	}
	at := historyKeyWith(kv.ns, key, old.mod, len(record))
	kv.w.Set(at, encodeEnded(at, revision, record))
	return old
}

// mustEnd decodes the current version of a key, which a revision is about to end.
func mustEnd(revision int64, key, record []byte) version {
	old := mustLatest(record)
	if old.mod >= revision {
		panic(fmt.Sprintf("mvcc: key %q changes at revision %d after %d", key, revision, old.mod))
	}
	return old
}

// recordChange writes a record of a change to keys.Revisions.
func (kv KV) recordChange(revision int64, number uint32, c change) {
	at := revisionKeyWith(kv.ns, revision, number, len(c.key))
	kv.w.Set(at, c.encode(at))
}

// attach moves a key from one lease to another; 0 means none.
func (kv KV) attach(before, after int64, key []byte) {
	if before == after {
		return
	}
	kv.detach(before, key)
	if after != 0 {
		kv.w.Set(leaseKey(kv.ns, after, key), []byte{})
	}
}

// detach detaches a key from its lease, if it has one.
func (kv KV) detach(lease int64, key []byte) {
	if lease != 0 {
		kv.w.Delete(leaseKey(kv.ns, lease, key))
	}
}
