package core

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Clock is a time of the log clock, in milliseconds. The log clock only advances while
// a leader commits batches, and never goes back.
type Clock int64

// Revision counts the write transactions of a namespace. Tokens, terms,
// receipts and tickets are revisions.
type Revision int64

// Reader is a query's view of one namespace at one moment.
//
// Values that a Reader returns must not be changed, and are valid until the query or
// command ends. If the disk cannot be read, Get returns nil and Scan stops. The owner
// of the Reader then discards the outcome, so rules need not handle this.
type Reader interface {
	// Namespace returns the rule's namespace.
	Namespace() keys.Namespace
	// Clock returns the log clock of the running command's batch or, for a query, of
	// the last applied batch.
	Clock() Clock
	// Revision returns the namespace's current revision, including the running
	// command's own if it has taken one.
	Revision() Revision
	// Caller returns the user that the running command comes from; a query has none.
	Caller() Caller
	// Recipes returns the list of all recipes.
	Recipes() *Catalog
	// Get returns the record at key, nil if there is none. It sees the running
	// command's own changes.
	Get(key []byte) []byte
	// Scan calls visit for the records in [from, to) in key order until it
	// returns false. The rule must not change the scanned range meanwhile.
	Scan(from, to []byte, visit func(key, value []byte) bool)

	// KV reads.

	// Current returns the current version of a key, or nil.
	Current(key []byte) *logv1.KeyValue
	// Range answers a range read. A refusal is COMPACTED or FUTURE_REVISION.
	Range(q *logv1.Range) (*logv1.RangeResult, *logv1.Refusal)
	// Compacted returns the oldest readable revision, -1 if there was no compaction.
	Compacted() Revision
	// HashKeys hashes the keys and their history up to a revision, as far as they are
	// not compacted. Later writes do not matter.
	HashKeys(revision Revision) uint32
	// Export returns a page of keys. A refusal is as for Range.
	Export(q *queryv1.ExportKeys) (*queryv1.ExportKeysResult, *logv1.Refusal)
}

// Tx is a command's access to its namespace. All of a command's changes are committed
// together with the rest of its batch. If the rule returns a refusal, the caller rolls
// them back.
type Tx interface {
	Reader
	// Format returns the command format of the running command's batch, 0 if it is below 7.
	Format() uint32
	// WallMS returns the leader's wall clock in Unix milliseconds, only to show to
	// people.
	WallMS() int64
	// Floor returns the revision of the rights below which the shard refuses commands, 0
	// if users are off. SetFloor raises it, or takes it down if users are off. Only a
	// later revision than the last one counts, or the same one when users are on again:
	// disabling them takes a revision, enabling them does not. Rollback does not undo it.
	Floor() uint64
	SetFloor(revision uint64, off bool)
	// NextRevision takes a new revision for the command. Further calls in the same
	// command return the same one.
	NextRevision() Revision
	// Set writes a record. The Tx keeps both slices.
	Set(key, value []byte)
	// Delete removes a record, if it exists.
	Delete(key []byte)
	// Emit sends an event to the subscribers of every replica after the commit. The Tx
	// fills in namespace and revision.
	Emit(event *queryv1.Event)
	// Mark returns a mark, and Rollback undoes everything since a mark, including
	// events and a taken revision.
	Mark() int
	Rollback(mark int)

	// KV writes. They take the command's revision, emit the KV events and update the
	// table of keys attached to leases. The rules of package kv check everything before they
	// call them.

	// PutKey writes a version of a key.
	PutKey(key, value []byte, leaseID int64)
	// MakeKey writes a first version of a key, even if the key exists.
	MakeKey(key, value []byte, leaseID int64)
	// DeleteKeys deletes the keys in [key, rangeEnd) (one key if rangeEnd is empty, no
	// upper bound if it is one zero byte) and returns their last versions.
	DeleteKeys(key, rangeEnd []byte) []*logv1.KeyValue
	// DropKeys is DeleteKeys, but only returns the number of keys, and does not hold them in memory.
	DropKeys(key, rangeEnd []byte) int64
	// DropEach deletes keys, which must ascend, and returns how many existed.
	DropEach(keys [][]byte) int64
	// KeysExceed reports whether the keys and values in a range have more than limit bytes.
	KeysExceed(key, rangeEnd []byte, limit int) bool
	// CompactTo removes the history before rev and returns the number of removed
	// versions.
	CompactTo(rev Revision) int64
	// BeginCompaction is CompactTo, but removes at most limit changes. If more is set, the rest is
	// unreadable, and stays until Sweep removes it.
	BeginCompaction(rev Revision, limit int) (removed int64, more bool)
	// Sweep removes up to limit further changes, and reports whether more remain.
	Sweep(limit int) (more bool)

	// Import writes. They copy keys of another store with their revisions and versions.
	// The rules of package transfer check everything before they call them.

	// Restart moves the namespace to rev, which must not be below the current revision,
	// and removes all history. The changes of rev itself are unknown.
	Restart(rev Revision)
	// Skip moves the namespace to rev, which must be above the current revision, and keeps
	// the history. The revisions in between are lost, and cannot be read.
	Skip(rev Revision)
	// SwapKeys replaces the keys of a range by the given ones, without history or
	// events, and returns the number of keys removed.
	SwapKeys(key, rangeEnd []byte, with []*logv1.KeyValue) int64
	// AdvanceTo takes rev, which must be above the current revision, for the rest of
	// the command. Earlier changes keep their revision.
	AdvanceTo(rev Revision)
	// PlaceKey writes a version of a key unchanged, at the current revision.
	PlaceKey(kv *logv1.KeyValue)
}
