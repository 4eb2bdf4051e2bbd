package queue

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// What a session owns.
const (
	ownedClaim     core.OwnedKind = 3  // queue, job u64
	ownedQueueWait core.OwnedKind = 6  // queue, ticket i64: a worker waits for jobs
	ownedClaimSet  core.OwnedKind = 13 // the columns of a claimSet
)

// The timers.
const (
	timerClaim     core.TimerKind = 4  // queue, job u64: the claim ends
	timerJobReady  core.TimerKind = 5  // queue, job u64: the delay ends
	timerQueueWait core.TimerKind = 6  // queue, ticket i64: the bound of a wait passes
	timerJobForget core.TimerKind = 7  // queue, job u64: a done or dead job is removed
	timerQueueWake core.TimerKind = 13 // queue: a pause ends, or waiting workers can be served
	timerClaimSet  core.TimerKind = 15 // the columns of a claimSet: its claims end
)

// The causes with which the clock ends a claim.
const (
	CauseClaimExpired = "claim expired"
	CauseTimedOut     = attemptTimedOut
)

const thing = logv1.Thing_THING_QUEUE

// Recipe describes the queue to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{
		{Kind: ownedQueueWait, Thing: thing, Role: core.Waiting, Phase: core.SharedPhase, Called: "waits for queue/%[1]s", Read: core.ReadTicket, Drop: dropQueueWaiter},
		{
			Kind: ownedClaim, Thing: thing, Role: core.Granted, Phase: core.SharedPhase, Called: "queue/%[1]s/job/%[2]d", Lose: loseClaim, Lingers: true, Linger: lingerClaim,
			Read: func(columns []byte) core.OwnedColumns { return core.OwnedColumns{Job: core.ColumnU64(columns)} },
		},
		{
			Kind: ownedClaimSet, Thing: thing, Role: core.Granted, Phase: core.SharedPhase, Called: "jobs of queue/%[1]s", Lose: loseClaimSet, Lingers: true,
			Items: claimsOfSet, Work: func(r core.Reader, set core.OwnedItem) int { return len(claimsOfSet(r, set)) },
		},
	},
	Timers: []core.TimerType{
		{Kind: timerClaim, Fire: byJob(expireClaim)},
		{Kind: timerClaimSet, Fire: expireClaimSet},
		{Kind: timerJobReady, Fire: byJob(endJobDelay)},
		{Kind: timerJobForget, Fire: byJob(forgetJob)},
		{Kind: timerQueueWait, Fire: core.TimeOut(dropQueueWaiter)},
		{Kind: timerQueueWake, Fire: fireWake},
	},
	Grants: thing, HeldToken: heldToken, Guard: guard,
	Requests: requests, Releases: releases, Cancels: cancels,
	Shorten: withoutJobs, Replay: withJobs, CompleteTicket: addGrantedJobs,
	Restore: restore,
}

// byJob is TimerType.Fire for a rule about one job.
func byJob(rule func(tx core.Tx, queue string, id uint64, due core.Clock)) func(core.Tx, core.DueTimer) int {
	return func(tx core.Tx, timer core.DueTimer) int {
		queue, id := readJobColumns(timer.Columns)
		rule(tx, queue, id, timer.Due)
		return 1
	}
}

// fireWake handles the queue's timer. Each job that it grants is a unit of work.
func fireWake(tx core.Tx, timer core.DueTimer) int {
	queue := core.ReadName(timer.Columns)
	if timer.AtLimit && keepAwaitingSpace(tx, queue) {
		return 1
	}
	claimed := open(tx, queue).rec.Claimed
	wakeQueue(tx, queue)
	return max(1, int(open(tx, queue).rec.Claimed-claimed))
}

func heldToken(r core.Reader, leaseID int64, g *queryv1.Grant) int64 {
	if j, _ := findJob(r, g.GetName(), g.GetJobId()); j.rec.State == logv1.JobState_JOB_STATE_CLAIMED && j.rec.LeaseId == leaseID {
		return j.rec.Receipt
	}
	return 0
}

func guard(r core.Reader, g *logv1.Guard) (*logv1.Refusal, bool) {
	c := g.GetClaim()
	if c != nil && !ClaimReceiptIs(r, c.GetQueue(), c.GetJobId(), c.GetReceipt()) {
		return core.Refuse(logv1.Reason_REASON_GUARD_FAILED, "job %d of queue %q is not claimed with receipt %d", c.GetJobId(), c.GetQueue(), c.GetReceipt()), true
	}
	return nil, c != nil
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	nack := cmd.GetNackJob()
	if nack == nil {
		return false
	}
	j, refusal := currentClaim(r, nack.GetQueue(), nack.GetJobId(), nack.GetReceipt())
	return refusal == nil && owns(j.rec.LeaseId)
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	c := cmd.GetCancelClaim()
	if c == nil || c.GetTicket() != 0 {
		return 0, false
	}
	return c.GetLeaseId(), core.Owns(r, c.GetLeaseId(), ownedQueueWait, core.NameColumn(c.GetQueue()))
}
