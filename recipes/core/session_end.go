package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// SessionEnd describes how a session ended.
type SessionEnd struct {
	LeaseID int64
	Cause   string // CauseExpired or CauseClosed
	Clean   bool   // without lock-delays

	Disconnected bool // it expired while its presence streams were closed
}

// Reason returns the reason in the events of the session's losses.
func (end SessionEnd) Reason() string {
	if end.Disconnected {
		return leases.Disconnected
	}
	return ""
}

// The causes of a session's end.
const (
	CauseExpired = "session expired"
	CauseClosed  = "session closed"
)

// expireLeases ends the leases whose timers are due, unless they were renewed (promise
// T4), and returns them. All their waits end before the first of their holds, so that
// the search for the next waiter does not have to skip them one by one.
func expireLeases(tx Tx, timers []DueTimer) *logv1.ExpireTimersResult {
	var ended, keyTTLs, gone []int64
	for _, timer := range timers {
		leaseID, _, err := keys.ReadI64(timer.Columns)
		if err != nil {
			panic(fmt.Sprintf("recipes: lease timer %x: %v", timer.key, err))
		}
		tx.Delete(timer.key)
		if term, found := LoadDeadline(tx, leaseID); found && term.Deadline <= tx.Clock() {
			ended = append(ended, leaseID)
			if Since(tx, Format8) && isKeyTTL(tx, leaseID, LoadLease(tx, leaseID)) {
				keyTTLs = append(keyTTLs, leaseID)
			}
		}
	}
	ends := make([]LeaseEnd, len(ended))
	for i, leaseID := range ended {
		lease := LoadLease(tx, leaseID)
		ends[i] = LeaseEnd{Event: "expired", Session: CauseExpired, sessionExpired: !isKeyTTL(tx, leaseID, lease)}
		if Disconnected(lease) {
			ends[i].disconnected, ends[i].Reason, gone = true, leases.Disconnected, append(gone, leaseID)
		}
		if !endsInSteps(tx, leaseID) {
			dropWaits(tx, leaseID, CauseExpired)
		}
	}
	for i, leaseID := range ended {
		EndLease(tx, leaseID, ends[i])
	}
	return &logv1.ExpireTimersResult{ExpiredLeaseIds: ended, KeyTtlLeaseIds: keyTTLs, DisconnectedLeaseIds: gone}
}

// isKeyTTL reports whether a lease serves only as a TTL for keys, and not as a session.
func isKeyTTL(r Reader, leaseID int64, lease *storagev1.LeaseRecord) bool {
	return lease.GetPresence() == nil && lease.GetCard().GetIdentity() == "" && len(OwnedBy(r, leaseID, 1)) == 0
}

// LeaseEnd describes how a lease ends.
type LeaseEnd struct {
	Event   string // the cause in the LeaseEvent
	Session string // the cause for everything that the lease owned
	Reason  string
	Clean   bool

	sessionExpired, disconnected bool // as in the LeaseEvent
}

// EndLease removes a lease, releases everything that its session owns and deletes the
// attached keys, all in one revision; only the owned items of a large session follow in
// steps. It returns the number of owned items and keys removed. The caller has disarmed
// the timer.
func EndLease(tx Tx, leaseID int64, end LeaseEnd) int64 {
	// The lease goes first: whatever is granted next sees that it is gone.
	tx.Delete(LeaseKey(tx, leaseID))
	tx.Delete(DeadlineKey(tx, leaseID))

	releaseAll := releaseOwned
	switch {
	case lingers(tx, leaseID):
		releaseAll = releaseAllButGrants
	case endsInSteps(tx, leaseID):
		releaseAll = beginCleanup
	}
	released := releaseAll(tx, SessionEnd{LeaseID: leaseID, Cause: end.Session, Clean: end.Clean, Disconnected: end.disconnected})
	released += deleteAttached(tx, leaseID)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Lease{Lease: &queryv1.LeaseEvent{
		LeaseId: leaseID, Cause: end.Event, Reason: end.Reason, SessionExpired: end.sessionExpired, Disconnected: end.disconnected,
	}}})
	return released
}

// releaseOwned releases everything that a session owns and returns the number of
// owned items. The session's waits end first, then its holds, in the order of their
// kinds.
func releaseOwned(tx Tx, end SessionEnd) int64 {
	waits := dropWaits(tx, end.LeaseID, end.Cause)
	holds := OwnedBy(tx, end.LeaseID, 0)
	for _, entry := range holds {
		p := ReadOwnedItem(tx, entry)
		Disown(tx, end.LeaseID, p.Kind, entry[1:])
		p.Lose(tx, p, end)
	}
	return waits + int64(len(holds))
}

// dropWaits ends every wait of a session and returns how many there were.
func dropWaits(tx Tx, leaseID int64, cause string) (dropped int64) {
	for _, entry := range OwnedBy(tx, leaseID, 0) {
		p := ReadOwnedItem(tx, entry)
		if p.Drop != nil {
			Disown(tx, leaseID, p.Kind, entry[1:])
			p.Drop(tx, p.Name, p.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, cause)
			dropped++
		}
	}
	return dropped
}
