package txn

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/election"
	"github.com/conclavehq/conclave/recipes/kv"
	"github.com/conclavehq/conclave/recipes/mutex"
	"github.com/conclavehq/conclave/recipes/queue"
)

// maxTxnDepth is how deep transactions may be nested. Callers limit the number of
// operations.
const maxTxnDepth = 128

// Txn runs one of its two lists of operations. If any operation is refused, none takes
// effect.
//
// Guards, comparisons and checks of operations, including those of nested transactions,
// see the state before the transaction. Then the operations run in order, and each sees
// the changes of those before it.
func Txn(tx core.Tx, cmd *logv1.Txn) (*logv1.TxnResult, *logv1.Refusal) {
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
	left := kv.MaxAnswerBytes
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
		return core.Refuse(logv1.Reason_REASON_TOO_MANY_OPERATIONS,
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
	before    core.Revision
	succeeded bool
	ops       []*logv1.TxnOp
	// nested has the plan of each operation that is a transaction.
	nested map[int]*txnPlan
}

// planTxn chooses the branches of a transaction and checks their operations.
func planTxn(r core.Reader, cmd *logv1.Txn) (*txnPlan, *logv1.Refusal) {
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
func checkOp(r core.Reader, op *logv1.TxnOp) (*txnPlan, *logv1.Refusal) {
	switch body := op.GetOp().(type) {
	case *logv1.TxnOp_Range:
		return nil, kv.CheckRevision(r, body.Range.GetRevision())
	case *logv1.TxnOp_Put:
		return nil, kv.CheckPut(r, body.Put)
	case *logv1.TxnOp_Txn:
		return planTxn(r, body.Txn)
	case *logv1.TxnOp_ClaimJobs:
		if body.ClaimJobs.GetWaitMs() != 0 {
			return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a claim in a transaction cannot wait")
		}
	case *logv1.TxnOp_ReleaseLocks:
		// What an earlier operation grants must not be released: its token would be granted again (promise R2).
		for _, hold := range body.ReleaseLocks.GetHolds() {
			if refusal := mutex.CheckHeld(r, hold); refusal != nil {
				return nil, refusal
			}
		}
	case *logv1.TxnOp_Resign:
		return nil, election.CheckLeads(r, body.Resign.GetName(), body.Resign.GetTerm())
	case *logv1.TxnOp_DeleteRange, *logv1.TxnOp_Enqueue, *logv1.TxnOp_AckJob, *logv1.TxnOp_NackJob:
	default:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an operation of the transaction is empty")
	}
	return nil, nil
}

// run runs the planned operations in order. left is how many more bytes their results
// may have.
func (p *txnPlan) run(tx core.Tx, left *int) (*logv1.TxnResult, *logv1.Refusal) {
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
			return nil, kv.AnswerTooLarge()
		}
		result.Results = append(result.Results, done)
	}
	return result, nil
}

func (p *txnPlan) runOp(tx core.Tx, i int, op *logv1.TxnOp, left *int) (*logv1.TxnOpResult, *logv1.Refusal) {
	switch body := op.GetOp().(type) {
	case *logv1.TxnOp_Range:
		done, refusal := tx.Range(body.Range)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Range{Range: done}}, refusal
	case *logv1.TxnOp_Put:
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Put{Put: kv.ApplyPut(tx, body.Put)}}, nil
	case *logv1.TxnOp_DeleteRange:
		done, refusal := kv.DeleteRange(tx, body.DeleteRange)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_DeleteRange{DeleteRange: done}}, refusal
	case *logv1.TxnOp_Txn:
		done, refusal := p.nested[i].run(tx, left)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Txn{Txn: done}}, refusal
	case *logv1.TxnOp_Enqueue:
		done, refusal := queue.Enqueue(tx, body.Enqueue)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Enqueue{Enqueue: done}}, refusal
	case *logv1.TxnOp_ClaimJobs:
		done, refusal := queue.ClaimJobs(tx, body.ClaimJobs)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_ClaimJobs{ClaimJobs: done}}, refusal
	case *logv1.TxnOp_AckJob:
		if refusal := p.checkReceipt(tx, body.AckJob.GetQueue(), body.AckJob.GetJobId(), body.AckJob.GetReceipt()); refusal != nil {
			return nil, refusal
		}
		done, refusal := queue.AckJob(tx, body.AckJob)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_AckJob{AckJob: done}}, refusal
	case *logv1.TxnOp_NackJob:
		if refusal := p.checkReceipt(tx, body.NackJob.GetQueue(), body.NackJob.GetJobId(), body.NackJob.GetReceipt()); refusal != nil {
			return nil, refusal
		}
		done, refusal := queue.NackJob(tx, body.NackJob)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_NackJob{NackJob: done}}, refusal
	case *logv1.TxnOp_ReleaseLocks:
		done, refusal := mutex.ReleaseLocks(tx, body.ReleaseLocks)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_ReleaseLocks{ReleaseLocks: done}}, cmp.Or(refusal, done.GetRefusal())
	case *logv1.TxnOp_Resign:
		done, refusal := election.Resign(tx, body.Resign)
		return &logv1.TxnOpResult{Result: &logv1.TxnOpResult_Resign{Resign: done}}, cmp.Or(refusal, done.GetRefusal())
	}
	panic("recipes: an operation of a transaction was not checked")
}

// checkReceipt rejects a receipt that the transaction itself has granted: if it ended that claim, it could
// grant the receipt again (promise R2).
func (p *txnPlan) checkReceipt(tx core.Tx, name string, id uint64, receipt int64) *logv1.Refusal {
	if receipt > int64(p.before) && core.Since(tx, core.Format15) && queue.ClaimReceiptIs(tx, name, id, receipt) {
		return core.Refuse(logv1.Reason_REASON_STALE_RECEIPT, "job %d did not have this receipt before the transaction", id)
	}
	return nil
}
