package mutex

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// What a session owns.
const (
	ownedMutex       core.OwnedKind = 1  // name: an exclusive hold
	ownedMutexWait   core.OwnedKind = 4  // name, ticket i64: a wait of AcquireMutex
	ownedShare       core.OwnedKind = 8  // name, request u64, slot i64: a shared hold
	ownedAsk         core.OwnedKind = 9  // name, request u64, ticket i64: a wait of AcquireLocks or ChangeLock
	ownedBrokenMutex core.OwnedKind = 10 // name: a broken hold whose release the next holder awaits
	ownedBrokenShare core.OwnedKind = 11 // name, 0 u64, slot i64: the same for a share
)

// The timers.
const (
	timerMutexDelay core.TimerKind = 1  // name: a lock-delay or a reservation ends
	timerMutexWait  core.TimerKind = 2  // name, ticket i64: the bound of a wait passes
	timerMutexBreak core.TimerKind = 10 // name: the record of a break is removed
	timerShareDelay core.TimerKind = 12 // name, slot u32: the lock-delay of a share ends
	timerHoldLimit  core.TimerKind = 16 // name, slot u32: the time limit of a hold passes
)

const thing = logv1.Thing_THING_MUTEX

// Recipe describes the mutex to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{
		{Kind: ownedMutex, Thing: thing, Role: core.Granted, Phase: core.ExclusivePhase, Called: "mutex/%[1]s", Lose: loseMutex, Lingers: true},
		{Kind: ownedMutexWait, Thing: thing, Role: core.Waiting, Phase: core.SharedPhase, Called: "waits for mutex/%[1]s", Read: core.ReadTicket, Drop: dropMutexWaiter},
		{Kind: ownedAsk, Thing: thing, Role: core.Waiting, Phase: core.SharedPhase, Called: "waits for mutex/%[1]s", Read: readAskColumns, Drop: dropMutexWaiter, Wants: wants},
		{Kind: ownedShare, Thing: thing, Role: core.Granted, Phase: core.SharedPhase, Called: "shares mutex/%[1]s", Read: readAskColumns, Lose: loseShare, Lingers: true},
		{Kind: ownedBrokenMutex, Role: core.Broken, Phase: core.BrokenPhase, Called: "has not released the broken mutex/%[1]s", Lose: loseBrokenMutex, Lingers: true},
		{Kind: ownedBrokenShare, Role: core.Broken, Phase: core.BrokenPhase, Called: "has not released the broken mutex/%[1]s", Read: readAskColumns, Lose: loseBrokenShare, Lingers: true},
	},
	Timers: []core.TimerType{
		{Kind: timerMutexDelay, Fire: countingGrants(endLockDelay)},
		{Kind: timerShareDelay, Fire: countingGrants(endShareDelay)},
		{Kind: timerMutexWait, Fire: countingGrants(func(tx core.Tx, timer core.DueTimer) { core.TimeOut(dropMutexWaiter)(tx, timer) })},
		{Kind: timerHoldLimit, Fire: countingGrants(breakAtLimit)},
		{Kind: timerMutexBreak, Fire: core.ByName(forgetBreak)},
	},
	Grants: thing, HeldToken: heldToken, ExplainLoss: explainLoss, Guard: guard,
	Requests: requests, Releases: releases, Cancels: cancels,
}

// countingGrants is TimerType.Fire for a rule that may admit many readers. Each is a unit of work.
func countingGrants(rule func(core.Tx, core.DueTimer)) func(core.Tx, core.DueTimer) int {
	return func(tx core.Tx, timer core.DueTimer) int {
		name := core.ReadName(timer.Columns)
		waiting := loadMutex(tx, name).Waiting
		rule(tx, timer)
		return max(1, int(waiting-loadMutex(tx, name).Waiting))
	}
}

func wants(r core.Reader, wait core.OwnedItem) []string {
	return wantedBy(mutexWaiters.Find(r, wait.Name, wait.Ticket).Waiter, wait.Name)
}

func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	if m := loadMutex(r, g.GetName()); m.LeaseId == leaseID && g.GetSlot() == 0 {
		return m.Token
	}
	if share := loadShare(r, g.GetName(), g.GetSlot()); share.GetLeaseId() == leaseID {
		return share.GetToken()
	}
	return 0
}

func explainLoss(r core.Reader, lost *queryv1.LostGrant, _ int64) {
	if b := loadMutex(r, lost.Grant.GetName()).LastBreak; b != nil && b.GetToken() == lost.Grant.GetToken() {
		lost.Cause, lost.Reason, lost.Actor, lost.User = causeOf(b), b.GetReason(), b.GetActor(), b.GetUser()
	}
}

func guard(r core.Reader, g *logv1.Guard) (*logv1.Refusal, bool) {
	m := g.GetMutex()
	if m != nil && CheckHeld(r, &logv1.HoldRef{Name: m.GetName(), Slot: m.GetSlot(), Token: m.GetToken()}) != nil {
		return core.Refuse(logv1.Reason_REASON_GUARD_FAILED, "mutex %q is not held with token %d", m.GetName(), m.GetToken()), true
	}
	return nil, m != nil
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	if release := cmd.GetReleaseMutex(); release != nil {
		m := loadMutex(r, release.GetName())
		return checkMutexToken(m, release.GetToken()) == nil && owns(m.LeaseId)
	}
	all := cmd.GetReleaseLocks().GetHolds()
	return len(all) > 0 && !slices.ContainsFunc(all, func(hold *logv1.HoldRef) bool {
		m := loadMutex(r, hold.GetName())
		return checkHold(r, m, hold) != nil || !owns(holderOf(r, m, hold))
	})
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	if c := cmd.GetCancelAcquire(); c != nil && c.GetTicket() == 0 {
		m := loadMutex(r, c.GetName())
		return c.GetLeaseId(), core.Owns(r, c.GetLeaseId(), ownedMutexWait, core.NameColumn(c.GetName())) || m.LeaseId == c.GetLeaseId() && m.Ticket != 0
	}
	if c := cmd.GetCancelLocks(); c.GetAsk() != 0 {
		return c.GetLeaseId(), slices.ContainsFunc(c.GetParts(), func(part *logv1.LockPart) bool {
			m, request := loadMutex(r, part.GetName()), keys.U64(core.NameColumn(part.GetName()), c.GetAsk())
			return m.LeaseId == c.GetLeaseId() && m.Ask == c.GetAsk() || core.Owns(r, c.GetLeaseId(), ownedAsk, request) || core.Owns(r, c.GetLeaseId(), ownedShare, request)
		})
	}
	return 0, false
}
