package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// What a session owns.
const (
	ownedTerm       core.OwnedKind = 2  // name: the session leads
	ownedCandidacy  core.OwnedKind = 5  // name, ticket i64
	ownedBrokenTerm core.OwnedKind = 12 // name: a term that a handover has ended, until the leader resigns
)

// The timers.
const (
	timerCampaignWait core.TimerKind = 3  // name, ticket i64: the bound of a candidacy passes
	timerHandOver     core.TimerKind = 11 // name: the record of a handover is removed
	timerNextTerm     core.TimerKind = 14 // name: a handover stops waiting for the former leader
	timerTermLimit    core.TimerKind = 17 // name: the time limit of a term passes
)

const thing = logv1.Thing_THING_ELECTION

// Recipe describes the election to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{
		{Kind: ownedTerm, Thing: thing, Role: core.Granted, Phase: core.ExclusivePhase, Called: "election/%[1]s", Lose: loseTerm, Lingers: true},
		{Kind: ownedCandidacy, Thing: thing, Role: core.Waiting, Phase: core.SharedPhase, Called: "waits for election/%[1]s", Read: core.ReadTicket, Drop: dropCandidate},
		{Kind: ownedBrokenTerm, Role: core.Broken, Phase: core.BrokenPhase, Called: "has not resigned from election/%[1]s", Lose: loseBrokenTerm, Lingers: true},
	},
	Timers: []core.TimerType{
		{Kind: timerCampaignWait, Fire: core.TimeOut(dropCandidate)},
		{Kind: timerHandOver, Fire: core.ByName(forgetHandOver)},
		{Kind: timerTermLimit, Fire: core.ByName(endAtLimit)},
		{Kind: timerNextTerm, Fire: core.ByName(func(tx core.Tx, name string, _ core.Clock) { finishHandOver(tx, name, loadElection(tx, name)) })},
	},
	Grants: thing, HeldToken: heldToken, ExplainLoss: explainLoss, Guard: guard,
	Requests: requests, Releases: releases, Cancels: cancels,
}

func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	if e := loadElection(r, g.GetName()); e.LeaseId == leaseID {
		return e.Term
	}
	return 0
}

func explainLoss(r core.Reader, lost *queryv1.LostGrant, _ int64) {
	if e := loadElection(r, lost.Grant.GetName()); e.HandOverForgetMs != 0 {
		lost.Cause, lost.Reason, lost.Actor, lost.User = handOverCause(e), e.HandOverReason, e.HandOverActor, handOverUser(e)
	}
}

func guard(r core.Reader, g *logv1.Guard) (*logv1.Refusal, bool) {
	e := g.GetElection()
	if e != nil && CheckLeads(r, e.GetName(), e.GetTerm()) != nil {
		return core.Refuse(logv1.Reason_REASON_GUARD_FAILED, "election %q is not in term %d", e.GetName(), e.GetTerm()), true
	}
	return nil, e != nil
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	resign := cmd.GetResign()
	if resign == nil {
		return false
	}
	e := loadElection(r, resign.GetName())
	return checkTerm(r, e, resign.GetTerm()) == nil && owns(e.LeaseId)
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	c := cmd.GetCancelCampaign()
	if c == nil || c.GetTicket() != 0 {
		return 0, false
	}
	e := loadElection(r, c.GetName())
	return c.GetLeaseId(), core.Owns(r, c.GetLeaseId(), ownedCandidacy, core.NameColumn(c.GetName())) || e.LeaseId == c.GetLeaseId() && e.Ticket != 0
}
