package auth

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A release is a command that gives up a grant or a wait. The owner of the session needs no permission
// for it, because it may revoke the whole session. Otherwise a permission that is revoked for a moment
// could leave a lock held that no application uses.

// isRelease reports whether a command does nothing but give up grants or waits. It must not choose a
// successor, finish or delay a job, or begin a wait. A transaction is never a release.
func isRelease(cmd *logv1.Command) bool {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_ReleaseMutex, *logv1.Command_ReleaseLocks, *logv1.Command_LeaveGroup, *logv1.Command_YieldPartitions,
		*logv1.Command_DeregisterInstance, *logv1.Command_CancelAcquire, *logv1.Command_CancelLocks, *logv1.Command_CancelCampaign,
		*logv1.Command_CancelClaim, *logv1.Command_CancelAwait, *logv1.Command_CancelBarrier, *logv1.Command_CancelRequest:
		return true
	case *logv1.Command_Resign:
		return body.Resign.GetTo() == ""
	case *logv1.Command_NackJob: // a negative delay selects the backoff, which only a failure has
		return body.NackJob.GetDelayMs() == 0 || body.NackJob.GetDelayMs() < 0 && body.NackJob.GetNotFailed()
	case *logv1.Command_LeaveBarrier:
		return body.LeaveBarrier.GetWaitMs() == 0 || body.LeaveBarrier.GetLost()
	}
	return false
}

// admitRelease decides on a release for which its user has no permission. It returns nil if the command
// may be proposed, and otherwise its result. So only a command that ends something reaches the log.
func (p *proposal) admitRelease(ctx context.Context, cmd *logv1.Command, denial *logv1.Refusal) (*logv1.Result, error) {
	answer, err := p.guard.cluster.Query(ctx, p.shard, api.ReadOptions{}, &queryv1.Query{
		NamespaceId: cmd.GetNamespaceId(), Body: &queryv1.Query_CheckRelease{CheckRelease: &queryv1.CheckRelease{Command: cmd}},
	})
	if err != nil {
		return nil, err
	}
	checked := answer.GetCheckRelease() // absent if the query was rejected
	if result := checked.GetResult(); result != nil {
		return releaseResult(result), nil
	}
	if !checked.GetOwn() {
		p.guard.refused(ctx, p.guard.table.Load(), denial)
		return &logv1.Result{Refusal: denial}, nil
	}
	if nack := cmd.GetNackJob(); nack != nil {
		nack.Reason, nack.Stack = "", "" // storing a text requires the permission
	}
	if p.released == nil {
		p.released = make(map[*logv1.Command]bool)
	}
	p.released[cmd] = true
	return nil, nil
}

// releaseResult returns the result of such a release without what it reveals about other sessions.
func releaseResult(result *logv1.Result) *logv1.Result {
	result = result.CloneVT() // others may have the result, too
	if refusal := result.GetRefusal(); refusal != nil {
		result.Refusal = &logv1.Refusal{Reason: refusal.GetReason(), RetryAfterMs: refusal.GetRetryAfterMs()}
	}
	if released := result.GetReleaseMutex(); released != nil {
		released.NextToken = 0
	}
	if resigned := result.GetResign(); resigned != nil {
		resigned.NextTerm = 0
	}
	return result
}

// withoutImpliedGuards returns the part of a command that needs permissions. A guard for a hold or term that
// its transaction releases needs none: it reveals no more than the release, and clients add it by themselves.
func withoutImpliedGuards(cmd *logv1.Command) *logv1.Command {
	txn := cmd.GetTxn()
	implied := func(guard *logv1.Guard) bool { return releases(txn, guard) }
	if !slices.ContainsFunc(txn.GetGuards(), implied) {
		return cmd
	}
	return &logv1.Command{NamespaceId: cmd.GetNamespaceId(), Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Guards:   slices.DeleteFunc(slices.Clone(txn.GetGuards()), implied),
		Compares: txn.GetCompares(), Success: txn.GetSuccess(), Failure: txn.GetFailure(),
	}}}
}

// releases reports whether any branch of a transaction releases the hold or term of a guard.
func releases(txn *logv1.Txn, guard *logv1.Guard) bool {
	mutex, election := guard.GetMutex(), guard.GetElection()
	guarded := func(hold *logv1.HoldRef) bool {
		return mutex != nil && hold.GetName() == mutex.GetName() && hold.GetToken() == mutex.GetToken() && hold.GetSlot() == mutex.GetSlot()
	}
	ends := func(op *logv1.TxnOp) bool {
		if resign := op.GetResign(); resign != nil {
			return election != nil && resign.GetName() == election.GetName() && resign.GetTerm() == election.GetTerm()
		}
		return slices.ContainsFunc(op.GetReleaseLocks().GetHolds(), guarded) || op.GetTxn() != nil && releases(op.GetTxn(), guard)
	}
	return slices.ContainsFunc(txn.GetSuccess(), ends) || slices.ContainsFunc(txn.GetFailure(), ends)
}
