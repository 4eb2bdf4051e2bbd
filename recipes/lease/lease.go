package lease

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GrantLease creates a lease.
func GrantLease(tx core.Tx, cmd *logv1.GrantLease) (*logv1.GrantLeaseResult, *logv1.Refusal) {
	leaseID, ttl := cmd.GetLeaseId(), cmd.GetTtlMs()
	switch {
	case leaseID == 0:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a lease id is not 0")
	case ttl < core.MinTTL || ttl > core.MaxTTL:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"a TTL of %d ms is not between %d and %d ms", ttl, core.MinTTL, int64(core.MaxTTL))
	case tx.Get(core.LeaseKey(tx, leaseID)) != nil, core.SessionEnding(tx, leaseID):
		return nil, core.Refuse(logv1.Reason_REASON_LEASE_EXISTS, "lease %d exists", leaseID)
	}

	core.Save(tx, core.LeaseKey(tx, leaseID), &storagev1.LeaseRecord{
		TtlMs:     ttl,
		Card:      core.Stamped(tx, cmd.GetCard()),
		GrantedMs: int64(tx.Clock()),
		Owner:     tx.Caller().User,
	})
	core.SetDeadline(tx, leaseID, core.LeaseTerm{Deadline: tx.Clock() + core.Clock(ttl)})
	return &logv1.GrantLeaseResult{LeaseId: leaseID, TtlMs: ttl}, nil
}

// RenewLease moves a lease's deadline to a full TTL from now. Unless it attaches a presence stream, it
// writes only the deadline, because renewals are the most frequent commands.
func RenewLease(tx core.Tx, cmd *logv1.RenewLease) (*logv1.RenewLeaseResult, *logv1.Refusal) {
	leaseID := cmd.GetLeaseId()
	term, alive := core.LiveTerm(tx, leaseID)
	if !alive {
		return nil, core.NoLease(leaseID)
	}
	if refusal := core.CheckOwner(tx, leaseID, tx.Caller().Sessions); refusal != nil {
		return nil, refusal
	}
	var rec storagev1.LeaseRecord
	core.Load(tx, core.LeaseKey(tx, leaseID), &rec)
	if cmd.GetAttach() != nil {
		if refusal := attach(&rec, cmd); refusal != nil {
			return nil, refusal
		}
		core.Save(tx, core.LeaseKey(tx, leaseID), &rec)
	} else if core.Disconnected(&rec) { // a crashed client's last renewal may arrive late
		return &logv1.RenewLeaseResult{Disconnected: true}, nil
	}
	if caller := tx.Caller().User; rec.Owner == 0 && caller != 0 {
		rec.Owner = caller // from before there were users: whoever keeps it alive has it
		core.Save(tx, core.LeaseKey(tx, leaseID), &rec)
	}
	tx.Delete(core.LeaseTimerKey(tx, term.Deadline, leaseID))
	core.SetDeadline(tx, leaseID, core.LeaseTerm{
		Deadline: tx.Clock() + core.Clock(rec.GetTtlMs()),
		Renewals: term.Renewals + 1,
	})
	if rec.GetAwaitedAtBarrier() {
		rec.AwaitedAtBarrier = false
		core.Save(tx, core.LeaseKey(tx, leaseID), &rec)
		for _, recipe := range tx.Recipes().All {
			if recipe.Renewed != nil {
				recipe.Renewed(tx, leaseID)
			}
		}
	}
	return &logv1.RenewLeaseResult{TtlMs: rec.GetTtlMs()}, nil
}

// RevokeLease ends a lease and everything that it owns. This is a clean end, so it
// starts no lock-delay.
func RevokeLease(tx core.Tx, cmd *logv1.RevokeLease) (*logv1.RevokeLeaseResult, *logv1.Refusal) {
	term, found := core.LoadDeadline(tx, cmd.GetLeaseId())
	if !found {
		return nil, core.NoLease(cmd.GetLeaseId())
	}
	if refusal := core.CheckOwner(tx, cmd.GetLeaseId(), tx.Caller().Sessions); refusal != nil {
		return nil, refusal
	}
	reason := cmd.GetReason() // only events have it
	if reason == "" && tx.Caller().Sessions && core.CheckOwner(tx, cmd.GetLeaseId(), false) != nil {
		reason = "revoked by another user"
	}
	tx.Delete(core.LeaseTimerKey(tx, term.Deadline, cmd.GetLeaseId()))
	released := core.EndLease(tx, cmd.GetLeaseId(), core.LeaseEnd{
		Event: "revoked", Session: core.CauseClosed, Reason: reason, Clean: true,
	})
	return &logv1.RevokeLeaseResult{Released: released}, nil
}

// AbandonLease ends the holds, terms and partitions of a session that its client has lost, so that nobody waits for
// its expiry (promise R14). Its instances, claims and keys stay, because nobody gains from their early end.
func AbandonLease(tx core.Tx, cmd *logv1.AbandonLease) (*logv1.AbandonLeaseResult, *logv1.Refusal) {
	if refusal := core.CheckSession(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	more := core.Abandon(tx, cmd.GetLeaseId(), logv1.Thing_THING_MUTEX, logv1.Thing_THING_ELECTION, logv1.Thing_THING_PARTITION)
	return &logv1.AbandonLeaseResult{More: more}, nil
}
