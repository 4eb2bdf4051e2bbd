package rpc

import (
	"fmt"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// Limits on a transaction, over all of its branches and nested transactions.
const (
	maxTxnOps      = 128
	maxTxnCompares = 128
	maxTxnDepth    = 4
	// maxTxnBytes bounds what one transaction writes; many large values belong
	// in many transactions.
	maxTxnBytes = 3 << 20
)

// txnSize is the size of a whole transaction.
type txnSize struct{ ops, compares, bytes, releases int }

// claimedJobs returns the most jobs that a transaction can claim, whichever branches it takes.
func claimedJobs(req *conclavev1.TxnRequest) (most int64) {
	for _, branch := range [][]*conclavev1.TxnOp{req.GetSuccess(), req.GetFailure()} {
		var sum int64
		for _, op := range branch {
			if claim := op.GetClaimJobs(); claim != nil {
				sum += int64(max(claim.GetMax(), 1))
			}
			sum += claimedJobs(op.GetTxn())
		}
		most = max(most, sum)
	}
	return most
}

func (c *check) txn(req *conclavev1.TxnRequest) {
	c.guards(req.GetGuards())
	size := &txnSize{}
	c.branches(req, size, maxTxnDepth)
	if size.bytes > maxTxnBytes {
		c.tooLarge("transaction", "must write at most %d bytes, not %d; split it", maxTxnBytes, size.bytes)
	}
	if size.releases > maxParts { // each may grant a lock to many waiters
		c.refuse(conclavev1.ErrorReason_ERROR_REASON_TOO_MANY_OPERATIONS, "transaction",
			"must end at most %d holds and terms, not %d; split it", maxParts, size.releases)
	}
	if jobs := claimedJobs(req); jobs > maxPage {
		c.refuse(conclavev1.ErrorReason_ERROR_REASON_TOO_MANY_OPERATIONS, "transaction",
			"must claim at most %d jobs in total, not %d; lower max, or split it", maxPage, jobs)
	}
}

func (c *check) branches(req *conclavev1.TxnRequest, size *txnSize, depth int) {
	if depth == 0 {
		c.refuse(conclavev1.ErrorReason_ERROR_REASON_TOO_MANY_OPERATIONS, "txn", "is nested more than %d deep; flatten it", maxTxnDepth)
		return
	}
	size.ops += len(req.GetSuccess()) + len(req.GetFailure())
	size.compares += len(req.GetCompares())
	if size.ops > maxTxnOps {
		c.refuse(conclavev1.ErrorReason_ERROR_REASON_TOO_MANY_OPERATIONS, "transaction",
			"must have at most %d operations in both branches and nested transactions, not %d; split it", maxTxnOps, size.ops)
		return
	}
	if size.compares > maxTxnCompares {
		c.refuse(conclavev1.ErrorReason_ERROR_REASON_TOO_MANY_OPERATIONS, "transaction",
			"must have at most %d compares, not %d; split it", maxTxnCompares, size.compares)
		return
	}
	for i, compare := range req.GetCompares() {
		c.within(fmt.Sprintf("compares[%d].", i), func() { c.compare(compare) })
	}
	for i, op := range req.GetSuccess() {
		c.within(fmt.Sprintf("success[%d].", i), func() { c.txnOp(op, size, depth) })
	}
	for i, op := range req.GetFailure() {
		c.within(fmt.Sprintf("failure[%d].", i), func() { c.txnOp(op, size, depth) })
	}
}

func (c *check) compare(compare *conclavev1.Compare) {
	c.span(compare.GetSpan())
	target, operator := compare.GetTarget(), compare.GetOperator()
	known(c, "target", target, conclavev1.CompareTarget_name)
	known(c, "operator", operator, conclavev1.CompareOperator_name)
	if target == conclavev1.CompareTarget_COMPARE_TARGET_UNSPECIFIED {
		c.invalid("target", "is required: what to compare")
	}
	if operator == conclavev1.CompareOperator_COMPARE_OPERATOR_UNSPECIFIED {
		c.invalid("operator", "is required: how to compare")
	}
	c.value("value", compare.GetValue(), maxValueBytes)
	byValue := target == conclavev1.CompareTarget_COMPARE_TARGET_VALUE
	if byValue && compare.GetNumber() != 0 {
		c.invalid("number", "is for other targets; compare values with value")
	}
	if !byValue && compare.GetValue() != nil {
		c.invalid("value", "is only for the target VALUE; other targets use number")
	}
}

// inner has the fields that must not be set on requests in a transaction.
type inner interface {
	GetNamespace() string
	GetRequestId() *conclavev1.RequestId
}

func (c *check) inner(req inner, guards []*conclavev1.Guard) {
	if req.GetNamespace() != "" {
		c.invalid("namespace", "must be set on the transaction, not here")
	}
	if req.GetRequestId() != nil {
		c.invalid("request_id", "must be set on the transaction, not here")
	}
	if len(guards) > 0 {
		c.invalid("guards", "must be set on the transaction, not here")
	}
}

func (c *check) txnOp(op *conclavev1.TxnOp, size *txnSize, depth int) {
	switch op := op.GetOp().(type) {
	case *conclavev1.TxnOp_Put:
		c.within("put.", func() { c.inner(op.Put, op.Put.GetGuards()); c.put(op.Put) })
		size.bytes += len(translate.ValueBytes(op.Put.GetValue()))
	case *conclavev1.TxnOp_Range:
		c.within("range.", func() { c.innerRange(op.Range) })
	case *conclavev1.TxnOp_Delete:
		c.within("delete.", func() { c.inner(op.Delete, op.Delete.GetGuards()); c.span(op.Delete.GetSpan()) })
	case *conclavev1.TxnOp_Txn:
		c.within("txn.", func() { c.inner(op.Txn, op.Txn.GetGuards()); c.branches(op.Txn, size, depth-1) })
	case *conclavev1.TxnOp_Enqueue:
		c.within("enqueue.", func() { c.inner(op.Enqueue, nil); c.enqueue(op.Enqueue) })
		size.bytes += len(translate.ValueBytes(op.Enqueue.GetBody()))
	case *conclavev1.TxnOp_ClaimJobs:
		c.within("claim_jobs.", func() { c.innerClaim(op.ClaimJobs) })
	case *conclavev1.TxnOp_AckJob:
		c.within("ack_job.", func() { c.inner(op.AckJob, nil); c.ackJob(op.AckJob) })
		size.bytes += len(translate.ValueBytes(op.AckJob.GetResult()))
	case *conclavev1.TxnOp_NackJob:
		c.within("nack_job.", func() { c.inner(op.NackJob, nil); c.nackJob(op.NackJob) })
		size.bytes += len(translate.JobStack(op.NackJob.GetStack()))
	case *conclavev1.TxnOp_ReleaseLocks:
		c.within("release_locks.", func() { c.inner(op.ReleaseLocks, nil); c.holds("holds", op.ReleaseLocks.GetHolds()) })
		size.releases += len(op.ReleaseLocks.GetHolds())
	case *conclavev1.TxnOp_Resign:
		c.within("resign.", func() { c.inner(op.Resign, nil); c.resign(op.Resign) })
		size.releases++
	default:
		c.invalid("op", "is required: put, range, delete, txn, enqueue, claim_jobs, ack_job, nack_job, release_locks or resign")
	}
}

func (c *check) innerRange(req *conclavev1.RangeRequest) {
	if req.GetNamespace() != "" {
		c.invalid("namespace", "must be set on the transaction, not here")
	}
	if req.GetSerializable() || req.GetMinRevision() != 0 {
		c.invalid("serializable", "and min_revision cannot be set in a transaction")
	}
	c.rangeRead(req)
}

func (c *check) innerClaim(req *conclavev1.ClaimJobsRequest) {
	c.inner(req, nil)
	if req.GetWaitForever() || req.GetWait().AsDuration() != 0 {
		c.invalid("wait", "cannot be set in a transaction")
	}
	c.claimJobs(req)
}
