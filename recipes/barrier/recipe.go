package barrier

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ownedParty is how a session owns its part in a round that has begun.
const ownedParty core.OwnedKind = 29 // name, round i64

// The waits at a barrier. Their order is the round.
const (
	waitEntering core.WaitKind = 2
	waitLeaving  core.WaitKind = 3
)

const thing = logv1.Thing_THING_BARRIER

// Recipe describes the barrier to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{{
		Kind: ownedParty, Thing: thing, Role: core.Granted, Phase: core.SharedPhase, Called: "barrier/%[1]s", Read: core.ReadTicket, Lose: loseParty,
		Work: func(r core.Reader, p core.OwnedItem) int { return barrierWork(r, p.Name) },
	}},
	Waits: []core.WaitType{
		{Kind: waitEntering, Thing: thing, Called: "barrier", Left: leftBarrier, Work: barrierWork},
		{Kind: waitLeaving, Thing: thing, Called: "barrier", Left: leftBarrier, Work: barrierWork},
	},
	Grants: thing, HeldToken: heldToken,
	ExplainLoss: func(_ core.Reader, lost *queryv1.LostGrant, _ int64) { lost.Cause = "broken" }, // a break leaves no record
	Requests:    requests, Releases: releases, Cancels: cancels,
	Renewed: confirmParty,
}

func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	if r.Get(partyKey(r, g.GetName(), g.GetToken(), leaseID)) != nil {
		return g.GetToken()
	}
	return 0
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	leave := cmd.GetLeaveBarrier()
	return leave != nil && owns(leave.GetLeaseId()) && r.Get(partyKey(r, leave.GetName(), leave.GetRound(), leave.GetLeaseId())) != nil
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	c := cmd.GetCancelBarrier()
	if c == nil || c.GetTicket() != 0 {
		return 0, false
	}
	return c.GetLeaseId(), barrierTicket(r, c.GetName(), c.GetLeaseId()) != 0
}
