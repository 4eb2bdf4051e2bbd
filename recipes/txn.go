package recipes

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// maxTxnDepth is how deep transactions may be nested. Callers limit the number of
// operations.
const maxTxnDepth = 128

// maxAnswerBytes bounds the answer of a transaction or a delete. Every replica computes
// it and keeps it for retries, and it must fit in one message and one block of a
// snapshot.
const maxAnswerBytes = 16 << 20

// Txn runs one of its two lists of operations. If any operation is refused, none takes
// effect.
//
// Guards, comparisons and checks of operations, including those of nested transactions,
// see the state before the transaction. Then the operations run in order, and each sees
// the changes of those before it.
func Txn(tx Tx, cmd *logv1.Txn) (*logv1.TxnResult, *logv1.Refusal) {
	if refusal := checkNesting(cmd, 1); refusal != nil {
		return nil, refusal
	}
	if refusal := checkDuplicates(cmd); refusal != nil {
		return nil, refusal
	}
	plan, refusal := planTxn(tx, cmd)
	if refusal != nil {
		return nil, refusal
	}
	// The rules of recipes check while they run, so this can still be refused.
	mark := tx.Mark()
	left := maxAnswerBytes
	result, refusal := plan.run(tx, &left)
	if refusal != nil {
		tx.Rollback(mark)
		return nil, refusal
	}
	return result, nil
}

// checkNesting refuses nesting that could exhaust the stack.
func checkNesting(cmd *logv1.Txn, depth int) *logv1.Refusal {
	if depth > maxTxnDepth {
		return refuse(logv1.Reason_REASON_TOO_MANY_OPERATIONS,
			"transactions are nested more than %d deep", maxTxnDepth)
	}
	for _, ops := range [][]*logv1.TxnOp{cmd.GetSuccess(), cmd.GetFailure()} {
		for _, op := range ops {
			if nested := op.GetTxn(); nested != nil {
				if refusal := checkNesting(nested, depth+1); refusal != nil {
					return refusal
				}
			}
		}
	}
	return nil
}

// txnPlan is the branch of a transaction that its comparisons chose.
type txnPlan struct {
	// before is the revision before the transaction.
	before    Revision
	succeeded bool
	ops       []*logv1.TxnOp
	// nested has the plan of each operation that is a transaction.
	nested map[int]*txnPlan
}

// planTxn chooses the branches of a transaction and checks their operations.
func planTxn(r Reader, cmd *logv1.Txn) (*txnPlan, *logv1.Refusal) {
	if refusal := guardsHold(r, cmd.GetGuards()); refusal != nil {
		return nil, refusal
	}
	plan := &txnPlan{before: r.Revision(), succeeded: comparesHold(r, cmd.GetCompares()), ops: cmd.GetFailure()}
	if plan.succeeded {
		plan.ops = cmd.GetSuccess()
	}
	for i, op := range plan.ops {
		nested, refusal := checkOp(r, op)
		if refusal != nil {
			return nil, refusal
		}
		if nested != nil {
			if plan.nested == nil {
				plan.nested = make(map[int]*txnPlan)
			}
			plan.nested[i] = nested
		}
	}
	return plan, nil
}

// checkOp refuses an operation that the state before the transaction does not allow,
// and plans it if it is a transaction.
func checkOp(r Reader, op *logv1.TxnOp) (*txnPlan, *logv1.Refusal) {
	switch body := op.GetOp().(type) {
	case *logv1.TxnOp_Range:
		return nil, checkRevision(r, body.Range.GetRevision())
	case *logv1.TxnOp_Put:
		return nil, checkPut(r, body.Put)
	case *logv1.TxnOp_Txn:
		return planTxn(r, body.Txn)
	case *logv1.TxnOp_ClaimJobs:
		if body.ClaimJobs.GetWaitMs() != 0 {
			return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a claim in a transaction cannot wait")
		}
	case *logv1.TxnOp_ReleaseLocks:
		// What an earlier operation grants must not be released: its token would be granted again (promise R2).
		for _, hold := range body.ReleaseLocks.GetHolds() {
			if refusal := checkHold(r, loadMutex(r, hold.GetName()), hold); refusal != nil {
				return nil, refusal
			}
		}
	case *logv1.TxnOp_Resign:
		return nil, checkTerm(r, loadElection(r, body.Resign.GetName()), body.Resign.GetTerm())
	case *logv1.TxnOp_DeleteRange, *logv1.TxnOp_Enqueue, *logv1.TxnOp_AckJob, *logv1.TxnOp_NackJob:
	default:
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an operation of the transaction is empty")
	}
	return nil, nil
}

// run runs the planned operations in order. left is how many more bytes their results
// may have.
func (p *txnPlan) run(tx Tx, left *int) (*logv1.TxnResult, *logv1.Refusal) {
	result := &logv1.TxnResult{Succeeded: p.succeeded}
	for i, op := range p.ops {
		done, refusal := p.runOp(tx, i, op, left)
		if refusal != nil {
			return nil, refusal
		}
		if done.GetTxn() == nil { // a nested run has counted its results
			*left -= done.SizeVT()
		}
		if *left < 0 {
			return nil, answerTooLarge()
		}
		result.Results = append(result.Results, done)
	}
	return result, nil
}

func (p *txnPlan) runOp(tx Tx, i int, op *logv1.TxnOp, left *int) (*logv1.TxnOpResult, *logv1.Refusal) {
	switch body := op.GetOp().(type) {
	case *logv1.TxnOp_Range:
		done, refusal := tx.Range(body.Range)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Range{Range: done}}, refusal
	case *logv1.TxnOp_Put:
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Put{Put: put(tx, body.Put)}}, nil
	case *logv1.TxnOp_DeleteRange:
		done, refusal := DeleteRange(tx, body.DeleteRange)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_DeleteRange{DeleteRange: done}}, refusal
	case *logv1.TxnOp_Txn:
		done, refusal := p.nested[i].run(tx, left)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Txn{Txn: done}}, refusal
	case *logv1.TxnOp_Enqueue:
		done, refusal := Enqueue(tx, body.Enqueue)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Enqueue{Enqueue: done}}, refusal
	case *logv1.TxnOp_ClaimJobs:
		done, refusal := ClaimJobs(tx, body.ClaimJobs)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_ClaimJobs{ClaimJobs: done}}, refusal
	case *logv1.TxnOp_AckJob:
		if refusal := p.checkReceipt(tx, body.AckJob.GetQueue(), body.AckJob.GetJobId(), body.AckJob.GetReceipt()); refusal != nil {
			return nil, refusal
		}
		done, refusal := AckJob(tx, body.AckJob)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_AckJob{AckJob: done}}, refusal
	case *logv1.TxnOp_NackJob:
		if refusal := p.checkReceipt(tx, body.NackJob.GetQueue(), body.NackJob.GetJobId(), body.NackJob.GetReceipt()); refusal != nil {
			return nil, refusal
		}
		done, refusal := NackJob(tx, body.NackJob)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_NackJob{NackJob: done}}, refusal
	case *logv1.TxnOp_ReleaseLocks:
		done, refusal := ReleaseLocks(tx, body.ReleaseLocks)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_ReleaseLocks{ReleaseLocks: done}}, cmp.Or(refusal, done.GetRefusal())
	case *logv1.TxnOp_Resign:
		done, refusal := Resign(tx, body.Resign)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Resign{Resign: done}}, cmp.Or(refusal, done.GetRefusal())
	}
	panic("recipes: an operation of a transaction was not checked")
}

// checkReceipt rejects a receipt that the transaction itself has granted: if it ended that claim, it could
// grant the receipt again (promise R2).
func (p *txnPlan) checkReceipt(tx Tx, queue string, id uint64, receipt int64) *logv1.Refusal {
	if receipt > int64(p.before) && since(tx, format15) && claimReceiptIs(tx, queue, id, receipt) {
		return refuse(logv1.Reason_REASON_STALE_RECEIPT, "job %d did not have this receipt before the transaction", id)
	}
	return nil
}

func answerTooLarge() *logv1.Refusal {
	return refuse(logv1.Reason_REASON_TOO_MANY, "the answer would have more than %d bytes; ask for less", maxAnswerBytes)
}
