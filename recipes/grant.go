package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A grant is something that a session holds under a token: a mutex or a share of one, a term, a
// claim, a round of a barrier, or a share of partitions. The queries in this file cost a few
// point reads for each grant, whatever other sessions hold.

// grantsPage is how many owned items one page of a session's grants covers.
const grantsPage = 10_000

// causeChanged is the cause of a loss when a member has another share of partitions.
const causeChanged = "changed"

// LossCause reports whether a holder lost its grant because its session or claim expired, or because
// someone else ended it. Neither holds for a session that was closed, or for a new share of partitions.
func LossCause(lost *queryv1.LostEvent) (expired, broken bool) {
	switch lost.GetCause() {
	case causeExpired, "claim expired", attemptTimedOut:
		return true, false
	case causeClosed, causeChanged:
		return false, false
	}
	return false, true
}

// heldToken returns the token with which a session holds the resource of a grant, or 0.
func heldToken(r Reader, leaseID int64, g *queryv1.Grant) int64 {
	name := g.GetName()
	switch g.GetThing() {
	case logv1.Thing_THING_MUTEX:
		if m := loadMutex(r, name); m.LeaseId == leaseID && g.GetSlot() == 0 {
			return m.Token
		}
		if share := loadShare(r, name, g.GetSlot()); share.GetLeaseId() == leaseID {
			return share.GetToken()
		}
	case logv1.Thing_THING_ELECTION:
		if e := loadElection(r, name); e.LeaseId == leaseID {
			return e.Term
		}
	case logv1.Thing_THING_QUEUE:
		if j, _ := findJob(r, name, g.GetJobId()); j.rec.State == logv1.JobState_JOB_STATE_CLAIMED && j.rec.LeaseId == leaseID {
			return j.rec.Receipt
		}
	case logv1.Thing_THING_BARRIER:
		if r.Get(partyKey(r, name, g.GetToken(), leaseID)) != nil {
			return g.GetToken()
		}
	case logv1.Thing_THING_PARTITION:
		return (&group{name: name}).member(r, leaseID).GetChangedRevision()
	}
	return 0
}

// lostGrants returns the grants that a session does not hold. It compares them with the state,
// so it finds a loss however that came about.
func lostGrants(r Reader, leaseID int64, grants []*queryv1.Grant) (lost []*queryv1.LostGrant) {
	for _, g := range grants {
		if held := heldToken(r, leaseID, g); held == 0 || held != g.GetToken() {
			lost = append(lost, explainLoss(r, g, held))
		}
	}
	return lost
}

// explainLoss returns what the state records about a lost grant. held is its heldToken.
func explainLoss(r Reader, g *queryv1.Grant, held int64) *queryv1.LostGrant {
	lost := &queryv1.LostGrant{Grant: g}
	switch g.GetThing() {
	case logv1.Thing_THING_MUTEX:
		if b := loadMutex(r, g.GetName()).LastBreak; b != nil && b.GetToken() == g.GetToken() {
			lost.Cause, lost.Reason, lost.Actor, lost.User = "broken", b.GetReason(), b.GetActor(), b.GetUser()
		}
	case logv1.Thing_THING_ELECTION:
		if e := loadElection(r, g.GetName()); e.HandOverForgetMs != 0 {
			lost.Cause, lost.Reason, lost.Actor, lost.User = "handed over", e.HandOverReason, e.HandOverActor, handOverUser(e)
		}
	case logv1.Thing_THING_BARRIER, logv1.Thing_THING_PARTITION: // their breaks leave no record
		if lost.Cause = "broken"; held != 0 {
			lost.Cause = causeChanged
		}
	}
	return lost
}

// listGrants returns a page of a session's grants, and where the next page begins.
func listGrants(r Reader, leaseID int64, from []byte) (grants []*queryv1.Grant, next []byte) {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	end, seen := keys.After(prefix), 0
	r.Scan(append(prefix, from...), end, func(key, _ []byte) bool {
		entry := key[len(prefix):]
		entries := itemized(r, entry)
		if seen += len(entries); seen > grantsPage {
			next = entry
			return false
		}
		for _, entry := range entries {
			kind := ownedKind(entry[0])
			if !kind.known() || ownedKinds[kind].grant == 0 {
				continue
			}
			p := readOwnedItem(entry)
			g := &queryv1.Grant{Thing: ownedKinds[kind].grant, Name: p.name, Token: p.ticket, JobId: p.job, Slot: p.slot}
			g.Token = heldToken(r, leaseID, g)
			if g.Token != 0 || kind != ownedMember { // a broken membership is no grant
				grants = append(grants, g)
			}
		}
		return true
	})
	return grants, next
}

// emitLost notifies a session that it has lost a grant.
func emitLost(tx Tx, lost *queryv1.LostEvent) {
	if lost.GetCause() != causeChanged { // a side effect on the other members
		lost.User = tx.Caller().Name
	}
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Lost{Lost: lost}})
}
