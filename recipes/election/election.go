package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Campaign wins an election without a leader, or joins its candidates, who are served
// by priority and then in order of arrival. A term ends with its leader's resignation,
// a hand-over, its time limit or the end of the leader's session, but never because of a candidate,
// whatever its priority.
func Campaign(tx core.Tx, cmd *logv1.Campaign) (*logv1.CampaignResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := core.CheckSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	e := loadElection(tx, name)
	if releaseTermEarly(tx, name, e) {
		e = loadElection(tx, name)
	}
	if refusal := checkOnlyRequest(tx, e, cmd); refusal != nil {
		return nil, refusal
	}

	who := &storagev1.CandidateRecord{
		LeaseId: leaseID,
		Value:   cmd.GetValue(),
		Card:    core.HolderCard(tx, leaseID, cmd.GetCard()),

		TimeLimitMs: cmd.GetTimeLimitMs(),
	}
	switch {
	case e.Pending != nil && cmd.GetWaitMs() == 0:
		return nil, &logv1.Refusal{
			Reason:       logv1.Reason_REASON_HELD,
			Detail:       "the last term was ended by force, and its leader has not resigned yet",
			RetryAfterMs: max(0, e.Pending.UntilMs-int64(tx.Clock())),
		}
	case nobodyLeads(e) && e.Pending == nil:
		beginTerm(tx, name, e, &candidate{Priority: cmd.GetPriority(), Waiter: who})
		saveElection(tx, name, e)
		emitElection(tx, name, e)
		return &logv1.CampaignResult{Term: e.Term, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
	case cmd.GetWaitMs() == 0:
		return nil, &logv1.Refusal{
			Reason:       logv1.Reason_REASON_HELD,
			Detail:       "somebody else leads",
			Token:        e.Term,
			Holder:       e.Card,
			RetryAfterMs: core.ExpiresIn(tx, e.LeaseId),
		}
	default:
		who.UntilMs = core.WaitUntil(tx, cmd.GetWaitMs())
		c := candidates.Join(tx, name, cmd.GetPriority(), who)
		e.Waiting++
		saveElection(tx, name, e)
		return &logv1.CampaignResult{Ticket: c.Ticket, Position: candidatePosition(tx, name, e, c), TimeLimitMs: cmd.GetTimeLimitMs()}, nil
	}
}

// checkOnlyRequest rejects the campaign of a session that leads or is a candidate, unless the request is separate.
func checkOnlyRequest(r core.Reader, e *storagev1.ElectionRecord, cmd *logv1.Campaign) *logv1.Refusal {
	if cmd.GetSeparate() {
		return nil
	}
	if e.LeaseId == cmd.GetLeaseId() {
		return &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_HELD,
			Detail: "this session leads already",
			Token:  e.Term,
		}
	}
	if ticket := candidates.TicketOf(r, cmd.GetName(), cmd.GetLeaseId()); ticket != 0 {
		return &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_WAITING,
			Detail: "this session is a candidate already",
			Token:  ticket,
		}
	}
	return nil
}

// Proclaim changes the leader's value. The term continues.
func Proclaim(tx core.Tx, cmd *logv1.Proclaim) (*logv1.ProclaimResult, *logv1.Refusal) {
	e := loadElection(tx, cmd.GetName())
	if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
		return nil, refusal
	}
	if refusal := core.CheckHolder(tx, e.LeaseId); refusal != nil {
		return nil, refusal
	}
	e.Value = cmd.GetValue()
	e.ChangedRevision = int64(tx.NextRevision())
	saveElection(tx, cmd.GetName(), e)
	emitElection(tx, cmd.GetName(), e)
	return &logv1.ProclaimResult{}, nil
}

// Resign ends a term. The next candidate, or the one named by the leader, becomes the
// leader in the same commit. If the named successor is not a candidate, the term continues.
func Resign(tx core.Tx, cmd *logv1.Resign) (*logv1.ResignResult, *logv1.Refusal) {
	e := loadElection(tx, cmd.GetName())
	if e.Pending != nil && e.Pending.Term == cmd.GetTerm() && core.CheckHolder(tx, e.Pending.LeaseId) == nil {
		finishHandOver(tx, cmd.GetName(), e)
		return &logv1.ResignResult{NextTerm: e.Term, Refusal: noLeader()}, nil
	}
	if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
		return nil, refusal
	}
	if refusal := core.CheckHolder(tx, e.LeaseId); refusal != nil {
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
func CancelCampaign(tx core.Tx, cmd *logv1.CancelCampaign) (*logv1.CancelCampaignResult, *logv1.Refusal) {
	name, ticket := cmd.GetName(), cmd.GetTicket()
	if refusal := core.CheckHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	e := loadElection(tx, name)
	if ticket == 0 {
		ticket = candidates.TicketOf(tx, name, cmd.GetLeaseId())
	}
	if ticket == 0 && e.LeaseId == cmd.GetLeaseId() {
		ticket = e.Ticket
	}
	if ticket == 0 || !core.TicketKnown(tx, ticket) {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such candidacy")
	}
	if e.Ticket == ticket {
		endTerm(tx, name, e, firstCandidate(tx, name, e))
		return &logv1.CancelCampaignResult{Resigned: true}, nil
	}
	dropCandidate(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelCampaignResult{}, nil
}

// checkTerm refuses a term that is not the current one.
func checkTerm(r core.Reader, e *storagev1.ElectionRecord, term int64) *logv1.Refusal {
	if nobodyLeads(e) || core.SessionEnding(r, e.LeaseId) {
		return noLeader()
	}
	if e.Term != term {
		refusal := core.Refuse(logv1.Reason_REASON_STALE_TOKEN, "another term has begun")
		refusal.Token = e.Term
		return refusal
	}
	return nil
}

func noLeader() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_NO_LEADER, "nobody leads")
}
