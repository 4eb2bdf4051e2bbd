package core

import queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"

// CauseChanged is the cause of a loss when a member has another share of partitions.
const CauseChanged = "changed"

// EmitLost notifies a session that it has lost a grant.
func EmitLost(tx Tx, lost *queryv1.LostEvent) {
	switch lost.GetCause() {
	case CauseChanged: // a side effect on the other members
	case CauseExpired, CauseClosed: // the caller may only have asked for what an ended session has left
	default:
		lost.User = tx.Caller().Name
	}
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Lost{Lost: lost}})
}

// AwaitsRelease reports whether a break or a handover waits for a holder, whose session has not ended.
func AwaitsRelease(tx Tx, leaseID int64, now bool) bool {
	return !now && Since(tx, Format17) && LeaseAlive(tx, leaseID)
}

// StopTime returns the milliseconds within which a session's holder stops after it has lost a grant.
func StopTime(r Reader, leaseID int64) int64 { return LoadLease(r, leaseID).GetTtlMs() }
