package charge

import (
	"context"

	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// The most that a result has of one value, of the jobs of a claim, and in all.
const valueBytes, claimBytes, resultBytes = 1 << 20, 8 << 20, 16 << 20

// Proposer is the Propose method of a cluster.
type Proposer func(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error)

// Propose proposes a command once the account of ctx has memory for its result. After that, no read of the call
// is rejected for lack of memory.
func Propose(ctx context.Context, propose Proposer, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	account := budget.AccountOf(ctx)
	if account == nil {
		return propose(ctx, shard, cmd)
	}
	estimate, bound := Bound(account.Node(), cmd)
	if bound > 0 {
		if err := account.Expect(ctx, estimate, bound); err != nil {
			return nil, err
		}
	}
	result, err := propose(ctx, shard, cmd)
	if account.Exempt(); bound > 0 {
		cost := ResultCost(result)
		if err == nil {
			account.Node().Observe(estimate, bound, cost, false)
		}
		account.Settle(cost)
	}
	return result, err
}

// Bound returns the most that the response to a command may cost, and the estimate for its kind. It is 0 for
// a command that returns neither values nor jobs.
func Bound(node *budget.Node, cmd *logv1.Command) (*budget.Estimate, int) {
	keys, jobs := returned(cmd)
	if txn := cmd.GetTxn(); txn != nil {
		keys, jobs = txnBound(txn)
	}
	if keys == 0 {
		return &node.Jobs, budget.Response(min(jobs, resultBytes), 0)
	}
	return &node.Keys, budget.Response(min(keys+jobs, resultBytes), 0)
}

// operation is a command, or an operation of a transaction.
type operation interface {
	GetPut() *logv1.Put
	GetDeleteRange() *logv1.DeleteRange
	GetClaimJobs() *logv1.ClaimJobs
}

// returned returns how many bytes of keys and of jobs a write may return.
func returned(op operation) (keys, jobs int) {
	switch deleted := op.GetDeleteRange(); {
	case op.GetClaimJobs() != nil:
		return 0, min(int(max(op.GetClaimJobs().GetMax(), 1)), claimBytes/valueBytes) * valueBytes
	case deleted.GetPrevious() && len(deleted.GetRangeEnd()) > 0:
		return resultBytes, 0
	case deleted.GetPrevious(), op.GetPut().GetPrevious():
		return valueBytes, 0
	}
	return 0, 0
}

func txnBound(txn *logv1.Txn) (keys, jobs int) {
	for _, branch := range [][]*logv1.TxnOp{txn.GetSuccess(), txn.GetFailure()} {
		branchKeys, branchJobs := 0, 0
		for _, op := range branch {
			k, j := returned(op)
			if op.GetTxn() != nil {
				k, j = txnBound(op.GetTxn())
			}
			branchKeys, branchJobs = min(branchKeys+k+rangeBound(op.GetRange()), resultBytes), min(branchJobs+j, resultBytes)
		}
		keys, jobs = max(keys, branchKeys), max(jobs, branchJobs)
	}
	return keys, jobs
}

func rangeBound(r *logv1.Range) int {
	single := len(r.GetRangeEnd()) == 0 || r.GetLimit() == 1
	switch {
	case r == nil, r.GetCountOnly(), single && r.GetKeysOnly():
		return 0
	case single:
		return valueBytes
	case r.GetLimit() > 0:
		return int(min(r.GetLimit(), resultBytes/valueBytes)) * valueBytes
	}
	return resultBytes
}

// ResultCost returns the cost of the response to a result.
func ResultCost(result *logv1.Result) int {
	entries := len(result.GetClaimJobs().GetJobs()) + len(result.GetDeleteRange().GetPrevious()) + txnEntries(result.GetTxn())
	return budget.Response(result.SizeVT(), entries)
}

func txnEntries(txn *logv1.TxnResult) (entries int) {
	for _, one := range txn.GetResults() {
		entries += len(one.GetRange().GetKvs()) + len(one.GetDeleteRange().GetPrevious()) + len(one.GetClaimJobs().GetJobs()) + txnEntries(one.GetTxn())
	}
	return entries
}
