package statemachine

import (
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// tx implements core.Tx for one command.
type tx struct {
	batch *store.Batch
	kv    mvcc.KV
	ns    *namespace
	clock core.Clock
	wall  int64
	// format is that of the command's batch.
	format uint32
	// caller is the command's user, and shard the record with the floor.
	caller core.Caller
	shard  *storagev1.ShardRecord

	// revision is the namespace's, including the one that the command took.
	revision int64
	taken    bool
	// first is the revision above which the command writes; see recipes.Begin.
	first int64
	// number counts the KV events under the command's revision.
	number uint32
	events []*queryv1.Event
	marks  []txMark
	// restarted reports whether watchers of keys must read the history again.
	restarted bool
}

// txMark is what Rollback restores in addition to the batch.
type txMark struct {
	batch     int
	revision  int64
	taken     bool
	restarted bool
	number    uint32
	events    int
}

var _ core.Tx = (*tx)(nil)

// command begins a command of a user.
func (t *tx) command(command *logv1.Command, shard *storagev1.ShardRecord) {
	t.caller, t.shard = core.CallerOf(command), shard
}

// newTx begins a command in a namespace.
func newTx(batch *store.Batch, ns *namespace, clock core.Clock, wall int64) *tx {
	return new(tx).begin(batch, ns, clock, wall)
}

// begin begins the next command and reuses the memory of the one before.
func (t *tx) begin(batch *store.Batch, ns *namespace, clock core.Clock, wall int64) *tx {
	clear(t.events)
	*t = tx{
		batch: batch, kv: mvcc.New(batch, ns.id), ns: ns,
		clock: clock, wall: wall, revision: ns.revision,
		events: t.events[:0], marks: t.marks[:0],
	}
	return t
}

// Namespace returns the command's namespace.
func (t *tx) Namespace() keys.Namespace { return t.ns.id }

// Clock returns the namespace's clock of the batch.
func (t *tx) Clock() core.Clock { return t.clock }

// WallMS returns the leader's wall clock.
func (t *tx) WallMS() int64 { return t.wall }

// Format returns the command format of the batch.
func (t *tx) Format() uint32 { return t.format }

// Caller returns the command's user.
func (t *tx) Caller() core.Caller { return t.caller }

// Recipes returns the list of all recipes.
func (t *tx) Recipes() *core.Catalog { return recipes.Catalog }

// Revision returns the namespace's revision, including the command's own.
func (t *tx) Revision() core.Revision { return core.Revision(t.revision) }

// NextRevision takes the command's revision.
func (t *tx) NextRevision() core.Revision {
	t.revision, t.taken = t.pendingRevision(), true
	return core.Revision(t.revision)
}

// Get returns a record.
func (t *tx) Get(key []byte) []byte { return t.batch.Get(key) }

// Scan visits records in key order.
func (t *tx) Scan(from, to []byte, visit func(key, value []byte) bool) {
	t.batch.Scan(from, to, visit)
}

// Set writes a record.
func (t *tx) Set(key, value []byte) {
	t.checkOwn(key)
	t.batch.Set(key, value)
}

// Delete removes a record.
func (t *tx) Delete(key []byte) {
	t.checkOwn(key)
	t.batch.Delete(key)
}

// checkOwn panics if a rule writes outside its namespace.
func (t *tx) checkOwn(key []byte) {
	if keys.NamespaceOf(key) != t.ns.id {
		panic(fmt.Sprintf("statemachine: a rule in namespace %d writes key %x", t.ns.id, key))
	}
	if keys.TableOf(key) == keys.ScheduleWake {
		t.ns.rescheduled = true
	}
	if keys.TableOf(key) == keys.Schedule && t.format == 0 {
		t.ns.oldSchedules = true
	}
}

// Emit adds an event; finish stamps it.
func (t *tx) Emit(event *queryv1.Event) { t.events = append(t.events, event) }

// Mark returns a mark for Rollback.
func (t *tx) Mark() int {
	t.marks = append(t.marks, txMark{
		batch: t.batch.Mark(), revision: t.revision, taken: t.taken, restarted: t.restarted,
		number: t.number, events: len(t.events),
	})
	return len(t.marks) - 1
}

// Rollback undoes everything since a mark. Later marks become invalid.
func (t *tx) Rollback(mark int) {
	m := t.marks[mark]
	t.marks = t.marks[:mark+1]
	t.batch.Rollback(m.batch)
	t.revision, t.taken, t.restarted, t.number = m.revision, m.taken, m.restarted, m.number
	clear(t.events[m.events:])
	t.events = t.events[:m.events]
}

// Current returns the current version of a key.
func (t *tx) Current(key []byte) *logv1.KeyValue { return t.kv.Current(key) }

// Range answers a range read.
func (t *tx) Range(q *logv1.Range) (*logv1.RangeResult, *logv1.Refusal) {
	return t.kv.Range(q, t.revision)
}

// Compacted returns the oldest readable revision, -1 if there was no compaction.
func (t *tx) Compacted() core.Revision { return core.Revision(t.kv.Compacted()) }

// PutKey writes a version of a key under the command's revision.
func (t *tx) PutKey(key, value []byte, leaseID int64) {
	t.emitKV(t.kv.Put(int64(t.NextRevision()), t.number, key, value, leaseID, t.ns.watched))
}

// MakeKey writes a first version of a key, even if the key exists.
func (t *tx) MakeKey(key, value []byte, leaseID int64) {
	t.emitKV(t.kv.Make(int64(t.NextRevision()), t.number, key, value, leaseID, t.ns.watched))
}

// DeleteKeys deletes keys under the command's revision, which it takes only if
// there are any.
func (t *tx) DeleteKeys(key, rangeEnd []byte) []*logv1.KeyValue {
	events := t.kv.Delete(t.pendingRevision(), t.number, key, rangeEnd)
	if len(events) == 0 {
		return nil
	}
	t.NextRevision()
	previous := make([]*logv1.KeyValue, len(events))
	for i, event := range events {
		previous[i] = event.GetPrevious()
		t.emitKV(event)
	}
	return previous
}

// HashKeys hashes the keys and their history up to a revision.
func (t *tx) HashKeys(revision core.Revision) uint32 {
	hash, _ := t.kv.Hash(int64(revision), func() bool { return false })
	return hash
}

// CompactTo removes the history before a revision.
func (t *tx) CompactTo(rev core.Revision) int64 {
	t.dropTimes(int64(rev))
	return t.kv.Compact(int64(rev))
}

// emitKV emits the event of a changed key, if the namespace is watched.
func (t *tx) emitKV(event *queryv1.KVEvent) {
	switch {
	case !t.ns.watched:
		t.number++
	case len(event.GetPrevious().GetValue()) >= mvcc.LargeBytes && t.batch.Overfull():
		key := event.GetKv().GetKey() // the event would keep the value in memory
		t.omit(1, key, slices.Concat(key, []byte{0}))
	default:
		t.number++
		t.Emit(&queryv1.Event{Body: &queryv1.Event_Kv{Kv: event}})
	}
}

// finish ends the command: its revision becomes the namespace's, and its events are
// stamped. The events must not change afterwards; the slice is only valid until begin.
func (t *tx) finish() []*queryv1.Event {
	t.ns.revision = t.revision
	t.ns.restarted = t.ns.restarted || t.restarted
	t.stamp()
	return t.events
}

// stamp sets the current revision on events without one.
func (t *tx) stamp() {
	for _, event := range slices.Backward(t.events) {
		if event.GetRevision() != 0 {
			return
		}
		event.NamespaceId, event.Revision = uint32(t.ns.id), t.revision
	}
}
