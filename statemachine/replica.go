package statemachine

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// admit decides whether a batch may be applied, and if so updates epoch and log clock.
// It refuses the whole batch unless the leader that last claimed the shard proposed it,
// it begins with a new claim, or it needs no leader (promise T2).
func (a *applier) admit(e entry.Entry) *logv1.Refusal {
	epoch := e.Header.GetEpoch()
	switch {
	case epoch == 0:
		return a.admitLeaderless(e.Commands)
	case epoch > a.shard.GetEpoch() && claims(e.Commands, epoch):
		a.shard.Epoch = epoch
	case epoch != a.shard.GetEpoch():
		return a.stale(epoch)
	}
	a.shard.ClockMs = max(a.shard.GetClockMs(), e.Header.GetClockMs())
	if e.Header.GetFormat() >= entry.ChainedFormat {
		a.shard.LastBatchId = e.Header.GetBatchId()
	}
	return nil
}

// outOfOrder reports whether a batch of the current epoch must follow another than the last one applied.
// Then Raft has dropped that one, or this one is a duplicate. It has no effect and no results: the leader
// proposes it again if necessary.
func (a *applier) outOfOrder(header *logv1.Header) bool {
	return header.GetFollows() != 0 && header.GetEpoch() == a.shard.GetEpoch() && header.GetFollows() != a.shard.GetLastBatchId()
}

// admitLeaderless admits the only command that a node may log before a leader has
// claimed the shard: its registration. It does not move the clock.
func (a *applier) admitLeaderless(commands []*logv1.Command) *logv1.Refusal {
	for _, command := range commands {
		if command.GetRegisterNode() == nil {
			return a.stale(0)
		}
	}
	return nil
}

// claims reports whether a batch begins with the claim of its own epoch.
func claims(commands []*logv1.Command, epoch uint64) bool {
	return len(commands) > 0 && commands[0].GetClaimEpoch().GetEpoch() == epoch
}

func (a *applier) stale(epoch uint64) *logv1.Refusal {
	return &logv1.Refusal{
		Reason: logv1.Reason_REASON_STALE_EPOCH,
		Detail: fmt.Sprintf("the batch is of epoch %d and the current one is %d", epoch, a.shard.GetEpoch()),
	}
}

// replicaCommand applies the commands that concern the replica as a whole; own is false
// for all others. They are idempotent, so they are not deduplicated.
func (a *applier) replicaCommand(t *tx, command *logv1.Command) (result *logv1.Result, own bool) {
	switch command.GetBody().(type) {
	case *logv1.Command_ClaimEpoch:
		result = &logv1.Result{Body: &logv1.Result_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpochResult{
			Epoch: a.shard.GetEpoch(), ClockMs: a.shard.GetClockMs(),
		}}}
	case *logv1.Command_DropNamespace:
		result = &logv1.Result{Refusal: a.dropNamespace(t.ns)}
		if result.Refusal == nil {
			result.Body = &logv1.Result_DropNamespace{DropNamespace: &logv1.DropNamespaceResult{}}
		}
	case *logv1.Command_ComputeHash:
		a.hash = true
		result = &logv1.Result{Body: &logv1.Result_ComputeHash{ComputeHash: &logv1.ComputeHashResult{
			Index: a.shard.GetAppliedIndex(),
		}}}
	case *logv1.Command_RestoreNamespace:
		result = &logv1.Result{Refusal: a.restore(t, command)}
		if result.Refusal == nil {
			result.Body = &logv1.Result_RestoreNamespace{RestoreNamespace: &logv1.RestoreNamespaceResult{}}
		}
	case *logv1.Command_ExpireTimers, *logv1.Command_Refound:
		return a.endRestoration(t.ns, command)
	default:
		return nil, false
	}
	result.Revision = t.revision
	return result, true
}

// dropNamespace removes everything in a namespace, but keeps on record that it was
// dropped, so that no late command recreates it.
func (a *applier) dropNamespace(ns *namespace) *logv1.Refusal {
	if ns.id == keys.Shard {
		return &logv1.Refusal{
			Reason: logv1.Reason_REASON_INVALID_ARGUMENT,
			Detail: "the shard's own namespace cannot be dropped",
		}
	}
	if ns.dropped {
		return nil
	}
	a.batch.DeletePrefix(keys.NamespacePrefix(ns.id))
	ns.dropped, ns.changed = true, true
	a.dropped = append(a.dropped, ns.id)
	return nil
}
