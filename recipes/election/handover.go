package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// handOverMemory is how long a hand-over is kept on record.
const handOverMemory core.Clock = 24 * 60 * 60 * 1000

// HandOver ends the leader's term on behalf of an administrator (promise R6). The chosen candidate, or
// else the first, becomes the leader once the former leader has resigned, or after one TTL of its session.
func HandOver(tx core.Tx, cmd *logv1.HandOver) (*logv1.HandOverResult, *logv1.Refusal) {
	name := cmd.GetName()
	e := loadElection(tx, name)
	if e.Pending != nil && (cmd.GetTerm() == 0 || cmd.GetTerm() == e.Pending.Term) {
		return hurryHandOver(tx, e, cmd)
	}
	if nobodyLeads(e) {
		return nil, noLeader()
	}
	if cmd.GetTerm() != 0 {
		if refusal := checkTerm(tx, e, cmd.GetTerm()); refusal != nil {
			return nil, refusal
		}
	}
	next, refusal := chosenCandidate(tx, e, cmd)
	if refusal != nil {
		return nil, refusal
	}

	ended := e.Term
	depose(tx, e, cmd, false, next)
	return &logv1.HandOverResult{EndedTerm: ended, NextTerm: e.Term}, nil
}

// depose ends a term by force, and records that. next is the chosen candidate, or nil.
func depose(tx core.Tx, e *storagev1.ElectionRecord, cmd *logv1.HandOver, timedOut bool, next *candidate) {
	name := cmd.GetName()
	e.HandOverTimedOut = timedOut
	recordHandOver(tx, name, e, cmd)
	emitLostTerm(tx, name, e, handOverCause(e), cmd.GetReason(), cmd.GetActor())
	switch {
	case core.AwaitsRelease(tx, e.LeaseId, cmd.GetNow()):
		e.Pending = &storagev1.PendingHandOver{LeaseId: e.LeaseId, Term: e.Term, UntilMs: int64(core.Later(tx, core.StopTime(tx, e.LeaseId)))}
		if next != nil {
			choose(tx, e.Pending, next)
			next = nil
		}
		core.Own(tx, e.LeaseId, ownedBrokenTerm, core.NameColumn(name))
		core.SetTimer(tx, core.Clock(e.Pending.UntilMs), timerNextTerm, core.NameColumn(name))
	case next == nil:
		next = firstCandidate(tx, name, e)
	}
	endTerm(tx, name, e, next)
}

// handOverCause returns the cause of the loss of a term by the last handover.
func handOverCause(e *storagev1.ElectionRecord) string {
	if e.HandOverTimedOut {
		return core.CauseTimeLimit
	}
	return "handed over"
}

// chosenCandidate returns the candidate that a handover names, or nil if it names none.
func chosenCandidate(tx core.Tx, e *storagev1.ElectionRecord, cmd *logv1.HandOver) (*candidate, *logv1.Refusal) {
	name, to := cmd.GetName(), cmd.GetTo()
	switch {
	case cmd.GetToLeaseId() != 0:
		c := candidateOf(tx, name, cmd.GetToLeaseId(), to)
		if c == nil {
			return nil, core.Refuse(logv1.Reason_REASON_CANDIDATE_NOT_FOUND, "session %d is not such a candidate", cmd.GetToLeaseId())
		}
		return c, nil
	case to == "":
		return nil, nil
	case core.Since(tx, core.Format17) && len(candidatesCalled(tx, name, to, 2)) > 1:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "several candidates are called %q: choose one by its session", to)
	}
	return successor(tx, name, e, to)
}

// candidateOf returns the first candidacy of a session that is alive, or nil. It has the identity, unless that is empty.
func candidateOf(r core.Reader, name string, leaseID int64, identity string) *candidate {
	if !core.LeaseAlive(r, leaseID) {
		return nil
	}
	for _, ticket := range candidates.TicketsOf(r, name, leaseID, candidateSearch) {
		if c := candidates.Find(r, name, ticket); identity == "" || c.Waiter.Card.GetIdentity() == identity {
			return c
		}
	}
	return nil
}

// choose records the candidate who begins the next term after a handover.
func choose(tx core.Tx, pending *storagev1.PendingHandOver, c *candidate) {
	pending.ToLeaseId, pending.ToTicket = c.Waiter.LeaseId, 0
	if core.Since(tx, core.Format18) {
		pending.ToTicket = c.Ticket
	}
}

// chosen returns that candidate, or the next campaign of its session if it has left. It returns nil if there is neither.
func chosen(r core.Reader, name string, pending *storagev1.PendingHandOver) *candidate {
	if c := candidates.Find(r, name, pending.ToTicket); c != nil && core.LeaseAlive(r, c.Waiter.LeaseId) {
		return c
	}
	return candidateOf(r, name, pending.ToLeaseId, "")
}

// hurryHandOver handles a handover while an earlier handover waits for the former leader.
func hurryHandOver(tx core.Tx, e *storagev1.ElectionRecord, cmd *logv1.HandOver) (*logv1.HandOverResult, *logv1.Refusal) {
	if !cmd.GetNow() {
		return nil, core.Refuse(logv1.Reason_REASON_NO_LEADER, "the term has ended already, and the election waits for its leader to stop; --now ends that wait")
	}
	next, refusal := chosenCandidate(tx, e, cmd)
	if refusal != nil {
		return nil, refusal
	}
	if next != nil {
		choose(tx, e.Pending, next)
	}
	ended := e.Pending.Term
	finishHandOver(tx, cmd.GetName(), e)
	return &logv1.HandOverResult{EndedTerm: ended, NextTerm: e.Term}, nil
}

// finishHandOver ends the wait for a former leader, and begins the next term if there is a candidate.
func finishHandOver(tx core.Tx, name string, e *storagev1.ElectionRecord) {
	tx.NextRevision()
	core.ClearTimer(tx, core.Clock(e.Pending.UntilMs), timerNextTerm, core.NameColumn(name))
	core.Disown(tx, e.Pending.LeaseId, ownedBrokenTerm, core.NameColumn(name))
	next := chosen(tx, name, e.Pending)
	if e.Pending = nil; next == nil {
		next = firstCandidate(tx, name, e)
	}
	if next != nil {
		elect(tx, name, e, next)
		emitElection(tx, name, e)
	}
	saveElection(tx, name, e)
}

// loseBrokenTerm finishes a handover when the former leader's session ends, as that would have ended its term.
func loseBrokenTerm(tx core.Tx, p core.OwnedItem, _ core.SessionEnd) {
	finishHandOver(tx, p.Name, loadElection(tx, p.Name))
}

// recordHandOver records who handed over and why.
func recordHandOver(tx core.Tx, name string, e *storagev1.ElectionRecord, cmd *logv1.HandOver) {
	if e.HandOverForgetMs != 0 {
		core.ClearTimer(tx, core.Clock(e.HandOverForgetMs), timerHandOver, core.NameColumn(name))
	}
	e.HandOverReason, e.HandOverActor = cmd.GetReason(), cmd.GetActor()
	e.HandOverForgetMs = int64(tx.Clock() + handOverMemory)
	if user := tx.Caller().Name; user != "" {
		e.HandOverUser, e.HandOverUserForgetMs = user, e.HandOverForgetMs
	}
	core.SetTimer(tx, core.Clock(e.HandOverForgetMs), timerHandOver, core.NameColumn(name))
}

// forgetHandOver drops the record of a hand-over that is a day old.
func forgetHandOver(tx core.Tx, name string, due core.Clock) {
	e := loadElection(tx, name)
	if e.HandOverForgetMs == 0 || core.Clock(e.HandOverForgetMs) != due {
		return
	}
	e.HandOverReason, e.HandOverActor, e.HandOverTimedOut, e.HandOverForgetMs = "", "", false, 0
	saveElection(tx, name, e)
}
