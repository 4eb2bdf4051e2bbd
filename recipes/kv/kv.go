package kv

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Put writes one key. It takes a revision even if the value stays the same.
func Put(tx core.Tx, cmd *logv1.Put) (*logv1.PutResult, *logv1.Refusal) {
	if refusal := CheckPut(tx, cmd); refusal != nil {
		return nil, refusal
	}
	return ApplyPut(tx, cmd), nil
}

// CheckPut refuses an invalid put. It must see the state before the put's transaction.
func CheckPut(r core.Reader, cmd *logv1.Put) *logv1.Refusal {
	if len(cmd.GetKey()) == 0 {
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a key has at least one byte")
	}
	if cmd.GetIgnoreValue() && len(cmd.GetValue()) > 0 {
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a put that keeps the value cannot carry one")
	}
	if cmd.GetIgnoreLease() && cmd.GetLeaseId() != 0 {
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a put that keeps the lease cannot carry one")
	}
	if id := cmd.GetLeaseId(); id != 0 {
		if refusal := core.CheckSession(r, id); refusal != nil {
			return refusal
		}
	}
	if (cmd.GetIgnoreValue() || cmd.GetIgnoreLease()) && r.Current(cmd.GetKey()) == nil {
		return core.Refuse(logv1.Reason_REASON_KEY_NOT_FOUND, "key %q has no value or lease to keep", cmd.GetKey())
	}
	return nil
}

// ApplyPut applies a put that CheckPut has accepted.
func ApplyPut(tx core.Tx, cmd *logv1.Put) *logv1.PutResult {
	value, lease := cmd.GetValue(), cmd.GetLeaseId()
	if cmd.GetIgnoreValue() || cmd.GetIgnoreLease() {
		current := tx.Current(cmd.GetKey())
		if cmd.GetIgnoreValue() {
			value = current.GetValue()
		}
		if cmd.GetIgnoreLease() {
			lease = current.GetLeaseId()
		}
	}
	result := &logv1.PutResult{}
	if cmd.GetPrevious() {
		result.Previous = tx.Current(cmd.GetKey())
	}
	if cmd.GetAnew() {
		tx.MakeKey(cmd.GetKey(), value, lease)
	} else {
		tx.PutKey(cmd.GetKey(), value, lease)
	}
	return result
}

// DeleteRange deletes keys. It takes no revision if there are none to delete.
func DeleteRange(tx core.Tx, cmd *logv1.DeleteRange) (*logv1.DeleteRangeResult, *logv1.Refusal) {
	switch {
	case !cmd.GetPrevious():
		return &logv1.DeleteRangeResult{Deleted: tx.DropKeys(cmd.GetKey(), cmd.GetRangeEnd())}, nil
	case tx.KeysExceed(cmd.GetKey(), cmd.GetRangeEnd(), MaxAnswerBytes):
		return nil, AnswerTooLarge()
	}
	previous := tx.DeleteKeys(cmd.GetKey(), cmd.GetRangeEnd())
	result := &logv1.DeleteRangeResult{Deleted: int64(len(previous)), Previous: previous}
	if result.SizeVT() > MaxAnswerBytes {
		return nil, AnswerTooLarge()
	}
	return result, nil
}

// GetRange answers a range read.
func GetRange(r core.Reader, q *logv1.Range) (*logv1.RangeResult, *logv1.Refusal) {
	return r.Range(q)
}

// CountKeys returns the number of keys.
func CountKeys(r core.Reader, _ *queryv1.CountKeys) (*queryv1.CountKeysResult, *logv1.Refusal) {
	all, refusal := r.Range(&logv1.Range{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	return &queryv1.CountKeysResult{Keys: all.GetCount()}, refusal
}

// HashKeys returns a hash of the keys and their history at a revision, to compare
// replicas.
func HashKeys(r core.Reader, q *queryv1.HashKeys) (*queryv1.HashKeysResult, *logv1.Refusal) {
	revision := core.Revision(q.GetRevision())
	if revision <= 0 {
		revision = r.Revision()
	} else if refusal := CheckRevision(r, q.GetRevision()); refusal != nil {
		return nil, refusal
	}
	return &queryv1.HashKeysResult{
		Hash:              r.HashKeys(revision),
		Revision:          int64(revision),
		CompactedRevision: int64(r.Compacted()),
	}, nil
}

// CheckRevision refuses a revision that cannot be read; 0 is the current one. As in
// etcd, a revision below 0 counts as compacted.
func CheckRevision(r core.Reader, revision int64) *logv1.Refusal {
	if current := int64(r.Revision()); revision > current {
		refusal := core.Refuse(logv1.Reason_REASON_FUTURE_REVISION,
			"revision %d is not written yet; the current one is %d", revision, current)
		refusal.Revision = current
		return refusal
	}
	if revision == 0 {
		return nil
	}
	if compacted := int64(r.Compacted()); revision < compacted {
		refusal := core.Refuse(logv1.Reason_REASON_COMPACTED,
			"revision %d is compacted; the first readable one is %d", revision, compacted)
		refusal.Revision = compacted
		return refusal
	}
	return nil
}

// MaxAnswerBytes bounds the answer of a transaction or a delete. Every replica computes
// it and keeps it for retries, and it must fit in one message and one block of a
// snapshot.
const MaxAnswerBytes = 16 << 20

// AnswerTooLarge rejects a result above MaxAnswerBytes.
func AnswerTooLarge() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_TOO_MANY, "the answer would have more than %d bytes; ask for less", MaxAnswerBytes)
}
