package recipes

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Put writes one key. It takes a revision even if the value stays the same.
func Put(tx Tx, cmd *logv1.Put) (*logv1.PutResult, *logv1.Refusal) {
	if refusal := checkPut(tx, cmd); refusal != nil {
		return nil, refusal
	}
	return put(tx, cmd), nil
}

// checkPut refuses an invalid put. It must see the state before the put's transaction.
func checkPut(r Reader, cmd *logv1.Put) *logv1.Refusal {
	if len(cmd.GetKey()) == 0 {
		return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a key has at least one byte")
	}
	if cmd.GetIgnoreValue() && len(cmd.GetValue()) > 0 {
		return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a put that keeps the value cannot carry one")
	}
	if cmd.GetIgnoreLease() && cmd.GetLeaseId() != 0 {
		return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a put that keeps the lease cannot carry one")
	}
	if id := cmd.GetLeaseId(); id != 0 {
		if refusal := checkSession(r, id); refusal != nil {
			return refusal
		}
	}
	if (cmd.GetIgnoreValue() || cmd.GetIgnoreLease()) && r.Current(cmd.GetKey()) == nil {
		return refuse(logv1.Reason_REASON_KEY_NOT_FOUND, "key %q has no value or lease to keep", cmd.GetKey())
	}
	return nil
}

// put applies a put that checkPut has accepted.
func put(tx Tx, cmd *logv1.Put) *logv1.PutResult {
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
func DeleteRange(tx Tx, cmd *logv1.DeleteRange) (*logv1.DeleteRangeResult, *logv1.Refusal) {
	switch {
	case !cmd.GetPrevious():
		return &logv1.DeleteRangeResult{Deleted: tx.DropKeys(cmd.GetKey(), cmd.GetRangeEnd())}, nil
	case tx.KeysExceed(cmd.GetKey(), cmd.GetRangeEnd(), maxAnswerBytes):
		return nil, answerTooLarge()
	}
	previous := tx.DeleteKeys(cmd.GetKey(), cmd.GetRangeEnd())
	result := &logv1.DeleteRangeResult{Deleted: int64(len(previous)), Previous: previous}
	if result.SizeVT() > maxAnswerBytes {
		return nil, answerTooLarge()
	}
	return result, nil
}

// manyKeys is the number of a lease's keys from which it pays to check whether they form a range.
// It affects neither the state nor the result.
const manyKeys = 1000

// deleteAttached deletes the keys of a lease in key order, and returns their number. If there are many
// and no other key lies between them, it uses one range delete, which is faster.
func deleteAttached(tx Tx, leaseID int64) (deleted int64) {
	attached := attachedKeys(tx, leaseID)
	if len(attached) >= manyKeys {
		from, to := attached[0], slices.Concat(attached[len(attached)-1], []byte{0})
		between, refusal := tx.Range(&logv1.Range{Key: from, RangeEnd: to, Limit: int64(len(attached)), KeysOnly: true, Uncounted: true})
		foreign := func(kv *logv1.KeyValue) bool { return kv.GetLeaseId() != leaseID }
		if refusal == nil && !between.GetMore() && !slices.ContainsFunc(between.GetKvs(), foreign) {
			return tx.DropKeys(from, to)
		}
	}
	return tx.DropEach(attached)
}

// GetRange answers a range read.
func GetRange(r Reader, q *logv1.Range) (*logv1.RangeResult, *logv1.Refusal) {
	return r.Range(q)
}

// CountKeys returns the number of keys.
func CountKeys(r Reader, _ *queryv1.CountKeys) (*queryv1.CountKeysResult, *logv1.Refusal) {
	all, refusal := r.Range(&logv1.Range{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	return &queryv1.CountKeysResult{Keys: all.GetCount()}, refusal
}

// HashKeys returns a hash of the keys and their history at a revision, to compare
// replicas.
func HashKeys(r Reader, q *queryv1.HashKeys) (*queryv1.HashKeysResult, *logv1.Refusal) {
	revision := Revision(q.GetRevision())
	if revision <= 0 {
		revision = r.Revision()
	} else if refusal := checkRevision(r, q.GetRevision()); refusal != nil {
		return nil, refusal
	}
	return &queryv1.HashKeysResult{
		Hash:              r.HashKeys(revision),
		Revision:          int64(revision),
		CompactedRevision: int64(r.Compacted()),
	}, nil
}

// checkRevision refuses a revision that cannot be read; 0 is the current one. As in
// etcd, a revision below 0 counts as compacted.
func checkRevision(r Reader, revision int64) *logv1.Refusal {
	if current := int64(r.Revision()); revision > current {
		refusal := refuse(logv1.Reason_REASON_FUTURE_REVISION,
			"revision %d is not written yet; the current one is %d", revision, current)
		refusal.Revision = current
		return refusal
	}
	if revision == 0 {
		return nil
	}
	if compacted := int64(r.Compacted()); revision < compacted {
		refusal := refuse(logv1.Reason_REASON_COMPACTED,
			"revision %d is compacted; the first readable one is %d", revision, compacted)
		refusal.Revision = compacted
		return refusal
	}
	return nil
}
