package transfer

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// leases grants leases, or renews those that exist.
func (im *importing) leases() *logv1.Refusal {
	for _, lease := range im.cmd.GetLeases() {
		id, ttl := lease.GetLeaseId(), lease.GetTtlMs()
		term, found := core.LoadDeadline(im.tx, id)
		switch {
		case id == 0:
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a lease id is not 0")
		case ttl < core.MinTTL || ttl > core.MaxTTL:
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
				"a TTL of %d ms is not between %d and %d ms", ttl, core.MinTTL, int64(core.MaxTTL))
		case core.SessionEnding(im.tx, id):
			return core.Refuse(logv1.Reason_REASON_LEASE_EXISTS, "lease %d exists", id)
		case found && !im.known:
			return core.Refuse(logv1.Reason_REASON_LEASE_EXISTS, "lease %d exists and was not imported", id)
		case found && !core.LeaseAlive(im.tx, id):
			return core.NoLease(id) // it has expired, and its keys are about to be deleted
		}
		if refusal := core.CheckOwner(im.tx, id, im.tx.Caller().Sessions); refusal != nil {
			return refusal
		}
		im.keepLease(id, ttl, term, found)
	}
	return nil
}

// keepLease grants a lease, or moves its deadline.
func (im *importing) keepLease(id, ttl int64, term core.LeaseTerm, found bool) {
	var rec storagev1.LeaseRecord
	if found {
		im.tx.Delete(core.LeaseTimerKey(im.tx, term.Deadline, id))
		core.Load(im.tx, core.LeaseKey(im.tx, id), &rec)
		term.Renewals++
	} else {
		rec.Card = core.Stamped(im.tx, &logv1.Card{Purpose: "imported from " + im.cmd.GetSource()})
		rec.GrantedMs = int64(im.tx.Clock())
	}
	if rec.GetTtlMs() != ttl {
		rec.TtlMs = ttl
		core.Save(im.tx, core.LeaseKey(im.tx, id), &rec)
	}
	term.Deadline = im.tx.Clock() + core.Clock(ttl+im.cmd.GetHoldMs())
	core.SetDeadline(im.tx, id, term)
}

// endLeases ends leases that have ended in the other store, unless they still own or
// have keys here, or are the sessions of another user.
func (im *importing) endLeases() {
	for _, id := range im.cmd.GetEndedLeaseIds() {
		term, found := core.LoadDeadline(im.tx, id)
		if !found {
			continue
		}
		foreign := core.CheckOwner(im.tx, id, im.tx.Caller().Sessions) != nil
		if foreign || len(core.OwnedBy(im.tx, id, 1)) > 0 || hasAttached(im.tx, id) {
			im.result.KeptLeaseIds = append(im.result.KeptLeaseIds, id)
			continue
		}
		im.tx.Delete(core.LeaseTimerKey(im.tx, term.Deadline, id))
		core.EndLease(im.tx, id, core.LeaseEnd{Event: "revoked", Session: core.CauseClosed, Clean: true,
			Reason: "it ended in " + im.cmd.GetSource()})
	}
}

// hasAttached reports whether any key is attached to a lease.
func hasAttached(r core.Reader, leaseID int64) (found bool) {
	core.ScanAttached(r, leaseID, func([]byte) bool {
		found = true
		return false
	})
	return found
}
