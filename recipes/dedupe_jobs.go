package recipes

import (
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Jobs can be large and are stored anyway, so a kept result only has the IDs of claimed
// jobs, and a replay reads them from the queue. It omits claims that have ended,
// because their worker must not start.

// withoutJobs calls keep while the claims of a result have only IDs and receipts.
func withoutJobs(cmd *logv1.Command, result *logv1.Result, keep func()) {
	var whole [][]*logv1.ClaimedJob
	eachClaim(cmd, result, func(_ string, claim *logv1.ClaimJobsResult) {
		whole = append(whole, claim.Jobs)
		brief := make([]*logv1.ClaimedJob, len(claim.Jobs))
		for i, job := range claim.Jobs {
			brief[i] = &logv1.ClaimedJob{JobId: job.GetJobId(), Receipt: job.GetReceipt()}
		}
		claim.Jobs = brief
	})
	keep()
	eachClaim(cmd, result, func(_ string, claim *logv1.ClaimJobsResult) {
		claim.Jobs, whole = whole[0], whole[1:]
	})
}

// replay decodes a kept result and fills in the jobs whose claims are current.
func replay(r Reader, cmd *logv1.Command, stored []byte) *logv1.Result {
	result := &logv1.Result{}
	if err := result.UnmarshalVT(stored); err != nil {
		panic(fmt.Sprintf("recipes: kept result of request %d of %q does not decode: %v",
			cmd.GetRequestId().GetSequence(), cmd.GetRequestId().GetClient(), err))
	}
	if !answers(result, cmd) {
		return refusedResult(r, logv1.Reason_REASON_INVALID_ARGUMENT,
			"this request id was used for a request of another kind; number new requests upwards")
	}
	if result.Fingerprint != 0 && result.Fingerprint != fingerprintOf(cmd) {
		return refusedResult(r, logv1.Reason_REASON_INVALID_ARGUMENT,
			"this request ID was used for a different request; use a new sequence for each request")
	}
	result.Replayed, result.Fingerprint = true, 0
	eachClaim(cmd, result, func(queue string, claim *logv1.ClaimJobsResult) {
		current := claim.Jobs[:0]
		for _, job := range claim.GetJobs() {
			if full := claimedJob(r, queue, job.GetJobId(), job.GetReceipt()); full != nil {
				current = append(current, full)
			}
		}
		claim.Jobs = current
	})
	return result
}

// answers reports whether a result matches the kind of a command: both have the same
// field number. A refusal matches every command.
func answers(result *logv1.Result, cmd *logv1.Command) bool {
	given, asked := result.ProtoReflect(), cmd.ProtoReflect()
	body := given.WhichOneof(given.Descriptor().Oneofs().ByName("body"))
	if body == nil {
		return true
	}
	kind := asked.WhichOneof(asked.Descriptor().Oneofs().ByName("body"))
	return kind != nil && kind.Number() == body.Number()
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
