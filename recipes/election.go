package recipes

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// handOverMemory is how long a hand-over is kept on record.
const handOverMemory Clock = 24 * 60 * 60 * 1000

// Campaign wins an election without a leader, or joins its candidates, who are served
// by priority and then in order of arrival. A term ends with its leader's resignation,
// a hand-over or the end of the leader's session, but never because of a candidate,
// whatever its priority.
func Campaign(tx Tx, cmd *logv1.Campaign) (*logv1.CampaignResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := checkSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	e := loadElection(tx, name)
	if releaseTermEarly(tx, name, e) {
		e = loadElection(tx, name)
	}
	if e.LeaseId == leaseID {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_HELD,
			Detail: "this session leads already",
			Token:  e.Term,
		}
	}
	if ticket := electionLine.ticketOf(tx, name, leaseID); ticket != 0 {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_WAITING,
			Detail: "this session is a candidate already",
			Token:  ticket,
		}
	}

	who := &storagev1.CandidateRecord{
		LeaseId: leaseID,
		Value:   cmd.GetValue(),
		Card:    sessionCard(tx, leaseID, cmd.GetCard()),
	}
	switch {
	case nobodyLeads(e):
		beginTerm(tx, name, e, &candidate{priority: cmd.GetPriority(), waiter: who})
		saveElection(tx, name, e)
		emitElection(tx, name, e)
		return &logv1.CampaignResult{Term: e.Term}, nil
	case cmd.GetWaitMs() == 0:
		return nil, &logv1.Refusal{
			Reason:       logv1.Reason_REASON_HELD,
			Detail:       "somebody else leads",
			Token:        e.Term,
			Holder:       e.Card,
			RetryAfterMs: expiresIn(tx, e.LeaseId),
		}
	default:
		who.UntilMs = waitUntil(tx, cmd.GetWaitMs())
		c := electionLine.join(tx, name, cmd.GetPriority(), who)
		e.Waiting++
		saveElection(tx, name, e)
		return &logv1.CampaignResult{Ticket: c.ticket, Position: candidatePosition(tx, name, e, c)}, nil
	}
}

// Proclaim changes the leader's value. The term continues.
func Proclaim(tx Tx, cmd *logv1.Proclaim) (*logv1.ProclaimResult, *logv1.Refusal) {
	e := loadElection(tx, cmd.GetName())
	if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
		return nil, refusal
	}
	if refusal := checkHolder(tx, e.LeaseId); refusal != nil {
		return nil, refusal
	}
	e.Value = cmd.GetValue()
	e.ChangedRevision = int64(tx.NextRevision())
	saveElection(tx, cmd.GetName(), e)
	emitElection(tx, cmd.GetName(), e)
	return &logv1.ProclaimResult{}, nil
}

// Resign ends a term. The next candidate, or the one named by the leader, becomes the
// leader in the same commit. If the named one is not a candidate, the term continues.
func Resign(tx Tx, cmd *logv1.Resign) (*logv1.ResignResult, *logv1.Refusal) {
	e := loadElection(tx, cmd.GetName())
	if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
		return nil, refusal
	}
	if refusal := checkHolder(tx, e.LeaseId); refusal != nil {
		return nil, refusal
	}
	next, refusal := successor(tx, cmd.GetName(), e, cmd.GetTo())
	if refusal != nil {
		return nil, refusal
	}
	endTerm(tx, cmd.GetName(), e, next)
	return &logv1.ResignResult{NextTerm: e.Term}, nil
}

// CancelCampaign withdraws a candidacy. If the candidate has become the leader
// meanwhile, its term ends, so afterwards the caller neither waits nor leads.
// Withdrawing a candidacy that ended otherwise has no effect, as long as its ticket is
// remembered.
func CancelCampaign(tx Tx, cmd *logv1.CancelCampaign) (*logv1.CancelCampaignResult, *logv1.Refusal) {
	name, ticket := cmd.GetName(), cmd.GetTicket()
	if refusal := checkHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	e := loadElection(tx, name)
	if ticket == 0 {
		ticket = electionLine.ticketOf(tx, name, cmd.GetLeaseId())
	}
	if ticket == 0 && e.LeaseId == cmd.GetLeaseId() {
		ticket = e.Ticket
	}
	if ticket == 0 || !ticketKnown(tx, ticket) {
		return nil, refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such candidacy")
	}
	if e.Ticket == ticket {
		endTerm(tx, name, e, firstCandidate(tx, name, e))
		return &logv1.CancelCampaignResult{Resigned: true}, nil
	}
	dropCandidate(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelCampaignResult{}, nil
}

// HandOver ends the leader's term on behalf of an administrator (promise R6). The named
// candidate, or the first in line if there is one, becomes the leader.
func HandOver(tx Tx, cmd *logv1.HandOver) (*logv1.HandOverResult, *logv1.Refusal) {
	name := cmd.GetName()
	e := loadElection(tx, name)
	if nobodyLeads(e) {
		return nil, noLeader()
	}
	if cmd.GetTerm() != 0 {
		if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
			return nil, refusal
		}
	}
	next, refusal := successor(tx, name, e, cmd.GetTo())
	if refusal != nil {
		return nil, refusal
	}

	ended := e.Term
	recordHandOver(tx, name, e, cmd)
	emitLostTerm(tx, name, e, "handed over", cmd.GetReason(), cmd.GetActor())
	endTerm(tx, name, e, next)
	return &logv1.HandOverResult{EndedTerm: ended, NextTerm: e.Term}, nil
}

// checkTerm refuses a term that is not the current one.
func checkTerm(r Reader, e *storagev1.ElectionRecord, term int64) *logv1.Refusal {
	if nobodyLeads(e) || sessionEnding(r, e.LeaseId) {
		return noLeader()
	}
	if e.Term != term {
		refusal := refuse(logv1.Reason_REASON_STALE_TOKEN, "another term has begun")
		refusal.Token = e.Term
		return refusal
	}
	return nil
}

func noLeader() *logv1.Refusal {
	return refuse(logv1.Reason_REASON_NO_LEADER, "nobody leads")
}

// recordHandOver records who handed over and why.
func recordHandOver(tx Tx, name string, e *storagev1.ElectionRecord, cmd *logv1.HandOver) {
	if e.HandOverForgetMs != 0 {
		clearTimer(tx, Clock(e.HandOverForgetMs), timerHandOver, nameColumn(name))
	}
	e.HandOverReason, e.HandOverActor = cmd.GetReason(), cmd.GetActor()
	e.HandOverForgetMs = int64(tx.Clock() + handOverMemory)
	if user := tx.Caller().Name; user != "" {
		e.HandOverUser, e.HandOverUserForgetMs = user, e.HandOverForgetMs
	}
	setTimer(tx, Clock(e.HandOverForgetMs), timerHandOver, nameColumn(name))
}

// forgetHandOver drops the record of a hand-over that is a day old.
func forgetHandOver(tx Tx, name string, due Clock) {
	e := loadElection(tx, name)
	if e.HandOverForgetMs == 0 || Clock(e.HandOverForgetMs) != due {
		return
	}
	e.HandOverReason, e.HandOverActor, e.HandOverForgetMs = "", "", 0
	saveElection(tx, name, e)
}
