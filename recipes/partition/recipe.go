package partition

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ownedMember is how a session owns its membership.
const ownedMember core.OwnedKind = 30 // name

// The timers.
const (
	timerSettle       core.TimerKind = 34 // name: members have come or gone, so the partitions are divided
	timerBrokenMember core.TimerKind = 35 // name, lease i64: a break stops waiting for the member
)

const thing = logv1.Thing_THING_PARTITION

// Recipe describes partitions to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{{
		Kind: ownedMember, Thing: thing, Role: core.Granted, Phase: core.ExclusivePhase, Called: "member of partitions/%[1]s", Lose: loseMembership, Lingers: true,
		Work: func(r core.Reader, p core.OwnedItem) int {
			g := loadGroup(r, p.Name) // the last member deletes the partitions
			return 1 + int(int64(g.GetOf())/max(g.GetMembers(), 1))/core.RecordsPerUnit
		},
	}},
	Timers: []core.TimerType{
		{Kind: timerSettle, Fire: func(tx core.Tx, timer core.DueTimer) int {
			g := loadGroup(tx, core.ReadName(timer.Columns))
			settleGroup(tx, g.name)
			return 1 + int(g.GetMembers()) + int(g.GetOf())/core.RecordsPerUnit
		}},
		{Kind: timerBrokenMember, Fire: func(tx core.Tx, timer core.DueTimer) int {
			name, leaseID := core.ReadNameNumber(timer.Columns)
			loadGroup(tx, name).dismiss(tx, leaseID)
			return 1
		}},
	},
	Grants: thing, HeldToken: heldToken, ExplainLoss: explainLoss, Guard: guard,
	Releases: releases,
}

// heldToken returns the revision of a member's share. A grant with a slot stands for the membership, and so stays held
// after a rebalance.
func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	m := (&group{name: g.GetName()}).member(r, leaseID)
	switch {
	case g.GetSlot() == 0:
		return m.GetChangedRevision()
	case m != nil && m.GetTicket() <= g.GetToken():
		return g.GetToken()
	}
	return 0
}

// explainLoss infers the cause, because a break leaves no record.
func explainLoss(_ core.Reader, lost *queryv1.LostGrant, held int64) {
	if lost.Cause = "broken"; held != 0 {
		lost.Cause = core.CauseChanged
	}
}

func guard(r core.Reader, g *logv1.Guard) (*logv1.Refusal, bool) {
	p := g.GetPartition()
	if p != nil && !partitionTokenIs(r, p.GetName(), p.GetPartition(), p.GetToken()) {
		return core.Refuse(logv1.Reason_REASON_GUARD_FAILED, "partition %d of %q is not held with token %d", p.GetPartition(), p.GetName(), p.GetToken()), true
	}
	return nil, p != nil
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	if leave := cmd.GetLeaveGroup(); leave != nil {
		return owns(leave.GetLeaseId()) && loadGroup(r, leave.GetName()).member(r, leave.GetLeaseId()) != nil
	}
	yield := cmd.GetYieldPartitions()
	return yield != nil && owns(yield.GetLeaseId()) && yieldsSurplus(r, yield)
}

// yieldsSurplus reports whether a member yields only partitions that it has been asked for. It would
// be granted any other one again.
func yieldsSurplus(r core.Reader, cmd *logv1.YieldPartitions) bool {
	m := loadGroup(r, cmd.GetName()).readMember(r, cmd.GetLeaseId())
	if m == nil || cmd.GetLeaving() { // a member that is leaving is granted nothing
		return m != nil
	}
	asked := make(map[givenPartition]bool)
	for _, p := range m.has[int64(len(m.has))-m.surplus():] {
		asked[givenPartition{number: p.number, token: p.token}] = true
	}
	for _, p := range cmd.GetPartitions() {
		for number := p.GetFirst(); number <= p.GetLast(); number++ {
			given := givenPartition{number: number, token: p.GetToken()}
			if !asked[given] {
				return false
			}
			delete(asked, given)
		}
	}
	return int64(len(asked)) < m.surplus()
}
