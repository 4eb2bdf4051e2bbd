package queue

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Jobs can be large and are stored anyway, so a kept result only has the IDs of claimed
// jobs, and a replay reads them from the queue. It omits claims that have ended,
// because their worker must not start.

// withoutJobs leaves only the IDs and receipts in the claims of a result, until undo is called.
func withoutJobs(cmd *logv1.Command, result *logv1.Result) (undo func()) {
	if result.GetClaimJobs() == nil && result.GetTxn() == nil {
		return nil
	}
	var whole [][]*logv1.ClaimedJob
	eachClaim(cmd, result, func(_ string, claim *logv1.ClaimJobsResult) {
		whole = append(whole, claim.Jobs)
		brief := make([]*logv1.ClaimedJob, len(claim.Jobs))
		for i, job := range claim.Jobs {
			brief[i] = &logv1.ClaimedJob{JobId: job.GetJobId(), Receipt: job.GetReceipt()}
		}
		claim.Jobs = brief
	})
	if whole == nil {
		return nil
	}
	return func() {
		rest := whole
		eachClaim(cmd, result, func(_ string, claim *logv1.ClaimJobsResult) { claim.Jobs, rest = rest[0], rest[1:] })
	}
}

// withJobs fills in the jobs of a stored result whose claims are current.
func withJobs(r core.Reader, cmd *logv1.Command, result *logv1.Result) {
	eachClaim(cmd, result, func(queue string, claim *logv1.ClaimJobsResult) {
		current := claim.Jobs[:0]
		for _, job := range claim.GetJobs() {
			if full := claimedJob(r, queue, job.GetJobId(), job.GetReceipt()); full != nil {
				current = append(current, full)
			}
		}
		claim.Jobs = current
	})
}

// addGrantedJobs is withJobs for the outcome of a wait.
func addGrantedJobs(r core.Reader, rec *storagev1.TicketRecord, event *queryv1.TicketEvent) {
	for _, id := range rec.GetJobIds() {
		if job := claimedJob(r, rec.GetQueue(), id, rec.GetToken()); job != nil {
			event.Jobs = append(event.Jobs, job)
		}
	}
}

// eachClaim visits the claims of a result with their queues, which only the command
// has.
func eachClaim(cmd *logv1.Command, result *logv1.Result, visit func(queue string, claim *logv1.ClaimJobsResult)) {
	if claim := result.GetClaimJobs(); claim != nil {
		visit(cmd.GetClaimJobs().GetQueue(), claim)
	}
	if txn := result.GetTxn(); txn != nil {
		eachTxnClaim(cmd.GetTxn(), txn, visit)
	}
}

func eachTxnClaim(cmd *logv1.Txn, result *logv1.TxnResult, visit func(queue string, claim *logv1.ClaimJobsResult)) {
	ops := cmd.GetFailure()
	if result.GetSucceeded() {
		ops = cmd.GetSuccess()
	}
	for i, op := range result.GetResults()[:min(len(ops), len(result.GetResults()))] {
		if claim := op.GetClaimJobs(); claim != nil {
			visit(ops[i].GetClaimJobs().GetQueue(), claim)
		}
		if nested := op.GetTxn(); nested != nil {
			eachTxnClaim(ops[i].GetTxn(), nested, visit)
		}
	}
}
