package rpc

import (
	"bytes"
	"context"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/auth"
)

const (
	keyRestored = conclavev1.RevertedKey_OUTCOME_RESTORED
	keyDeleted  = conclavev1.RevertedKey_OUTCOME_DELETED
	keyChanged  = conclavev1.RevertedKey_OUTCOME_CHANGED
)

// revertHandler reverts keys with an ordinary query and transaction, so permissions, quotas and
// watches treat a revert like any other write.
type revertHandler struct{ *core }

func (h revertHandler) calls() []*procedure {
	return []*procedure{calling(procedures.RevertKeys, h.RevertKeys)}
}

// point checks a point in the history, and returns its time in Unix milliseconds, 0 if it has none.
func (c *check) point(field string, revision int64, at *timestamppb.Timestamp) int64 {
	c.revision(field+"_revision", revision)
	switch {
	case at == nil:
		return 0
	case revision != 0:
		c.invalid(field+"_revision", "and %s_time cannot both be set", field)
	case !at.IsValid() || at.GetSeconds() <= 0:
		c.invalid(field+"_time", "must be a time after 1970")
	}
	return at.AsTime().UnixMilli()
}

func (h revertHandler) RevertKeys(ctx context.Context, req *conclavev1.RevertKeysRequest) (*conclavev1.RevertKeysResponse, error) {
	q := &queryv1.DiffKeys{Prefix: []byte(req.GetPrefix()), From: req.GetFrom(), Revision: req.GetToRevision(), UntilRevision: req.GetUntilRevision()}
	err := asked(req, func(c *check) {
		c.boundedKey("prefix", req.GetPrefix())
		q.TimeMs = c.point("to", req.GetToRevision(), req.GetToTime())
		q.UntilMs = c.point("until", req.GetUntilRevision(), req.GetUntilTime())
		if req.GetToRevision() == 0 && req.GetToTime() == nil {
			c.invalid("to_revision", "or to_time is required")
		}
	})
	if err != nil {
		return nil, err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	answer, err := h.ask(ctx, where, linearizable, &queryv1.Query{Body: &queryv1.Query_DiffKeys{DiffKeys: q}})
	if err != nil {
		return nil, err
	}
	page := answer.GetDiffKeys()
	out := &conclavev1.RevertKeysResponse{ToRevision: page.GetRevision(), UntilRevision: page.GetUntilRevision(), Next: page.GetNext()}
	txn, written := &logv1.Txn{}, []*conclavev1.RevertedKey(nil)
	for _, diff := range page.GetKeys() {
		key := &conclavev1.RevertedKey{KeyBytes: diff.GetKey(), Outcome: revertOutcome(req, page.GetUntilRevision(), diff)}
		if utf8.Valid(diff.GetKey()) {
			key.Key, key.KeyBytes = string(diff.GetKey()), nil
		}
		if out.Keys = append(out.Keys, key); key.Outcome == keyRestored || key.Outcome == keyDeleted {
			txn.Success, written = append(txn.Success, revertOp(diff)), append(written, key)
		}
	}
	if req.GetDryRun() || len(written) == 0 {
		return out, nil
	}
	ctx = auth.WithAction(ctx, fmt.Sprintf("revert prefix %q in namespace %s to revision %d", req.GetPrefix(), where.Name, page.GetRevision()))
	result, err := h.cluster.Propose(ctx, where.Shard, &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_Txn{Txn: txn}})
	if result, err = apierror.Decided(ctx, result, err); err != nil {
		return nil, err
	}
	for i, op := range result.GetTxn().GetResults() {
		if !op.GetTxn().GetSucceeded() {
			written[i].Outcome = keyChanged
		}
	}
	return out, nil
}

// revertOutcome decides what happens to a key. until is the end of the mistake, 0 if it is unknown.
func revertOutcome(req *conclavev1.RevertKeysRequest, until int64, d *queryv1.KeyDiff) conclavev1.RevertedKey_Outcome {
	oldLease, lease := d.GetOld().GetLeaseId(), int64(0)
	if d.GetDeleted() == 0 {
		lease = d.GetLast().GetLeaseId()
	}
	switch {
	case isLockKey(d.GetKey(), oldLease) || isLockKey(d.GetKey(), lease):
		return conclavev1.RevertedKey_OUTCOME_LOCK
	case d.GetOld() == nil && !req.GetDeleteNew():
		return conclavev1.RevertedKey_OUTCOME_NEW
	case d.GetLeaseEnded():
		return conclavev1.RevertedKey_OUTCOME_EXPIRED
	case (oldLease != 0 || lease != 0) && !req.GetLeased():
		return conclavev1.RevertedKey_OUTCOME_LEASED
	case changedAgain(d, until) && !req.GetOverwrite():
		return keyChanged
	case d.GetOld() == nil:
		return keyDeleted
	}
	return keyRestored
}

// isLockKey reports whether a key is named after its lease, as those of etcd's locks and elections are.
// Their create revisions decide who holds the lock, so writing or deleting one could make two holders.
func isLockKey(key []byte, lease int64) bool {
	return lease != 0 && bytes.HasSuffix(key, fmt.Appendf(nil, "/%x", lease))
}

// changedAgain reports whether a key changed after the mistake.
func changedAgain(d *queryv1.KeyDiff, until int64) bool {
	switch last := d.GetLast(); {
	case until != 0:
		return max(last.GetModRevision(), d.GetDeleted()) > until
	case d.GetDeleted() != 0: // restoring overwrites nothing, but a second deletion is deliberate
		return last.GetCreateRevision() > d.GetFirstChange()
	default:
		return last.GetModRevision() > d.GetFirstChange()
	}
}

// revertOp returns an operation that reverts a key unless it has changed since it was read.
func revertOp(d *queryv1.KeyDiff) *logv1.TxnOp {
	same := &logv1.Compare{Key: d.GetKey(), Target: logv1.CompareTarget_COMPARE_TARGET_MOD_REVISION, Operator: logv1.CompareOperator_COMPARE_OPERATOR_EQUAL}
	if d.GetDeleted() == 0 {
		same.Number = d.GetLast().GetModRevision()
	}
	op := &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: d.GetKey()}}}
	if old := d.GetOld(); old != nil {
		op.Op = &logv1.TxnOp_Put{Put: &logv1.Put{Key: d.GetKey(), Value: old.GetValue(), LeaseId: old.GetLeaseId()}}
	}
	return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: &logv1.Txn{Compares: []*logv1.Compare{same}, Success: []*logv1.TxnOp{op}}}}
}
