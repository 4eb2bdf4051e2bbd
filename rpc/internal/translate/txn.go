package translate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// TxnCommand returns the transaction that a request asks for.
func TxnCommand(req *conclavev1.TxnRequest) *logv1.Txn {
	return &logv1.Txn{
		Guards:   LogGuards(req.GetGuards()),
		Compares: Each(req.GetCompares(), logCompare),
		Success:  Each(req.GetSuccess(), logTxnOp),
		Failure:  Each(req.GetFailure(), logTxnOp),
	}
}

func logCompare(c *conclavev1.Compare) *logv1.Compare {
	key, end := KeyRange(c.GetSpan())
	return &logv1.Compare{
		Key:      key,
		RangeEnd: end,
		Target:   logv1.CompareTarget(c.GetTarget()),
		Operator: logv1.CompareOperator(c.GetOperator()),
		Number:   c.GetNumber(),
		Value:    ValueBytes(c.GetValue()),
	}
}

func logTxnOp(op *conclavev1.TxnOp) *logv1.TxnOp {
	switch op := op.GetOp().(type) {
	case *conclavev1.TxnOp_Put:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: PutCommand(op.Put)}}
	case *conclavev1.TxnOp_Range:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Range{Range: RangeQuery(op.Range)}}
	case *conclavev1.TxnOp_Delete:
		return &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: DeleteCommand(op.Delete)}}
	case *conclavev1.TxnOp_Txn:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: TxnCommand(op.Txn)}}
	case *conclavev1.TxnOp_Enqueue:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Enqueue{Enqueue: EnqueueCommand(op.Enqueue)}}
	case *conclavev1.TxnOp_ClaimJobs:
		return &logv1.TxnOp{Op: &logv1.TxnOp_ClaimJobs{ClaimJobs: ClaimJobsCommand(op.ClaimJobs)}}
	case *conclavev1.TxnOp_AckJob:
		return &logv1.TxnOp{Op: &logv1.TxnOp_AckJob{AckJob: AckJobCommand(op.AckJob)}}
	case *conclavev1.TxnOp_NackJob:
		return &logv1.TxnOp{Op: &logv1.TxnOp_NackJob{NackJob: NackJobCommand(op.NackJob)}}
	case *conclavev1.TxnOp_ReleaseLocks:
		return &logv1.TxnOp{Op: &logv1.TxnOp_ReleaseLocks{ReleaseLocks: ReleaseLocksCommand(op.ReleaseLocks)}}
	case *conclavev1.TxnOp_Resign:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Resign{Resign: ResignCommand(op.Resign)}}
	}
	return &logv1.TxnOp{}
}

// TxnResponse returns the answer to a transaction. It pairs results with the
// operations that were asked for, because only those know whether keys alone were
// wanted.
func TxnResponse(revision int64, req *conclavev1.TxnRequest, r *logv1.TxnResult) *conclavev1.TxnResponse {
	out := &conclavev1.TxnResponse{Revision: revision, Succeeded: r.GetSucceeded()}
	ops := req.GetFailure()
	if r.GetSucceeded() {
		ops = req.GetSuccess()
	}
	for i, result := range r.GetResults() {
		var op *conclavev1.TxnOp
		if i < len(ops) {
			op = ops[i]
		}
		out.Responses = append(out.Responses, txnOpResponse(revision, op, result))
	}
	return out
}

func txnOpResponse(revision int64, op *conclavev1.TxnOp, r *logv1.TxnOpResult) *conclavev1.TxnOpResponse {
	switch result := r.GetResult().(type) {
	case *logv1.TxnOpResult_Put:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Put{
			Put: PutResponse(revision, result.Put)}}
	case *logv1.TxnOpResult_Range:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Range{
			Range: RangeResponse(revision, result.Range, op.GetRange().GetKeysOnly())}}
	case *logv1.TxnOpResult_DeleteRange:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Delete{
			Delete: DeleteResponse(revision, result.DeleteRange)}}
	case *logv1.TxnOpResult_Txn:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Txn{
			Txn: TxnResponse(revision, op.GetTxn(), result.Txn)}}
	case *logv1.TxnOpResult_Enqueue:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Enqueue{
			Enqueue: EnqueueResponse(revision, result.Enqueue)}}
	case *logv1.TxnOpResult_ClaimJobs:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_ClaimJobs{
			ClaimJobs: ClaimJobsResponse(revision, result.ClaimJobs)}}
	case *logv1.TxnOpResult_AckJob:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_AckJob{
			AckJob: &conclavev1.AckJobResponse{Revision: revision}}}
	case *logv1.TxnOpResult_NackJob:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_NackJob{
			NackJob: NackJobResponse(revision, result.NackJob)}}
	case *logv1.TxnOpResult_ReleaseLocks:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_ReleaseLocks{
			ReleaseLocks: ReleaseLocksResponse(revision, result.ReleaseLocks)}}
	case *logv1.TxnOpResult_Resign:
		return &conclavev1.TxnOpResponse{Response: &conclavev1.TxnOpResponse_Resign{
			Resign: ResignResponse(revision, result.Resign)}}
	}
	return &conclavev1.TxnOpResponse{}
}
