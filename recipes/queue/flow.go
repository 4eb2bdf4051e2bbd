package queue

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/rate"
)

// SetQueuePolicy changes the limits that are present. It ends no claim and no pause.
func SetQueuePolicy(tx core.Tx, cmd *logv1.SetQueuePolicy) (*logv1.SetQueuePolicyResult, *logv1.Refusal) {
	limit := cmd.GetRate()
	if min(cmd.GetMaxRunning(), cmd.GetMaxRunningPerLane(), cmd.GetJobTimeoutMs(), cmd.GetRetainDoneMs(), cmd.GetExpireDeadMs()) < 0 || limit.GetTokens() != 0 && !rate.Valid(limit) {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "limits must not be negative, and a rate needs tokens, a period and a burst")
	}
	q := open(tx, cmd.GetQueue())
	policy := cmp.Or(q.rec.Policy.CloneVT(), &logv1.QueuePolicy{})
	policy.MaxRunning = *cmp.Or(cmd.MaxRunning, &policy.MaxRunning)
	policy.MaxRunningPerLane = *cmp.Or(cmd.MaxRunningPerLane, &policy.MaxRunningPerLane)
	policy.JobTimeoutMs = *cmp.Or(cmd.JobTimeoutMs, &policy.JobTimeoutMs)
	policy.RetainDoneMs = *cmp.Or(cmd.RetainDoneMs, &policy.RetainDoneMs)
	policy.ExpireDeadMs = *cmp.Or(cmd.ExpireDeadMs, &policy.ExpireDeadMs)
	policy.FreeDedupOnDeath = *cmp.Or(cmd.FreeDedupOnDeath, &policy.FreeDedupOnDeath)
	switch {
	case rate.Valid(limit):
		b := queueBucket(tx, &q.rec)
		b.Change(tx, limit)
		policy.Rate, q.rec.RateMissing, q.rec.RateAtMs = limit, min(b.Missing, limit.GetBurst()*limit.GetPeriodMs()), b.AtMs
	case limit != nil:
		policy.Rate, q.rec.RateMissing, q.rec.RateAtMs = nil, 0, 0
	}
	if q.rec.Policy = policy; policy.SizeVT() == 0 {
		q.rec.Policy = nil
	}
	q.unblock()
	return &logv1.SetQueuePolicyResult{Policy: policy}, nil
}

// PauseQueue stops all claims, or those of a lane.
func PauseQueue(tx core.Tx, cmd *logv1.PauseQueue) (*logv1.PauseQueueResult, *logv1.Refusal) {
	if cmd.GetLane() != "" {
		return pauseLane(tx, cmd.GetQueue(), cmd.GetLane())
	}
	tx.NextRevision()
	q := open(tx, cmd.GetQueue())
	if cmd.GetUnlessPaused() && paused(tx, &q.rec) {
		return nil, otherPause()
	}
	q.pause(cmd.GetReason(), cmd.GetForMs())
	q.close()
	return &logv1.PauseQueueResult{}, nil
}

func otherPause() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "somebody else has paused the queue meanwhile")
}

// pause replaces the queue's pause. It has no end unless ms is positive.
func (q *openQueue) pause(reason string, ms int64) {
	pause := &logv1.QueuePause{Reason: reason, SinceMs: q.tx.WallMS()}
	if paused(q.tx, &q.rec) {
		pause.SinceMs = q.rec.Pause.SinceMs
	}
	if ms > 0 {
		pause.UntilMs = int64(core.Later(q.tx, ms))
	}
	q.rec.Pause = pause
}

// pauseAtLeast pauses the queue for ms, unless its pause lasts longer.
func (q *openQueue) pauseAtLeast(reason string, ms int64) {
	if p := q.rec.Pause; p == nil || p.UntilMs != 0 && core.Clock(p.UntilMs) < core.Later(q.tx, ms) {
		q.pause(reason, ms)
	}
}

func (q *openQueue) endPause() {
	if q.rec.Pause != nil {
		q.rec.Pause = nil
		q.resetStall()
	}
}

// ResumeQueue ends a pause. It has no effect without one.
func ResumeQueue(tx core.Tx, cmd *logv1.ResumeQueue) (*logv1.ResumeQueueResult, *logv1.Refusal) {
	if tx.Get(queueKey(tx, cmd.GetQueue())) == nil {
		return nil, noQueue(cmd.GetQueue())
	}
	q := open(tx, cmd.GetQueue())
	if cmd.GetLane() != "" {
		changed := q.setLanePause(cmd.GetLane(), false)
		if changed {
			q.unblock()
		}
		return &logv1.ResumeQueueResult{WasPaused: changed}, nil
	}
	if !paused(tx, &q.rec) {
		return &logv1.ResumeQueueResult{}, nil
	}
	if only := cmd.GetOnly(); only != nil && (only.GetSinceMs() != q.rec.Pause.GetSinceMs() || only.GetReason() != q.rec.Pause.GetReason()) {
		return nil, otherPause()
	}
	q.endPause()
	q.unblock()
	return &logv1.ResumeQueueResult{WasPaused: true}, nil
}

// wakeQueue handles the queue's timer.
func wakeQueue(tx core.Tx, queue string) {
	q := open(tx, queue)
	if q.rec.WakeMs == 0 || core.Clock(q.rec.WakeMs) > tx.Clock() {
		return
	}
	if !paused(tx, &q.rec) {
		q.endPause()
	}
	if q.rec.AwaitsSpace {
		q.rec.AwaitsSpace = false
		q.resetStall()
	}
	q.unblock()
}

// unblock is close for a command that may have made any number of jobs claimable.
func (q *openQueue) unblock() {
	q.tx.NextRevision()
	q.setTimer(0)
	q.unblocked = true
	q.close()
}

func paused(r core.Reader, rec *storagev1.QueueRecord) bool {
	return rec.Pause != nil && (rec.Pause.UntilMs == 0 || core.Clock(rec.Pause.UntilMs) > r.Clock())
}

// queueBucket returns the current bucket of a queue's rate.
func queueBucket(r core.Reader, rec *storagev1.QueueRecord) *rate.Bucket {
	b := &rate.Bucket{}
	b.Rate, b.Missing, b.AtMs = rec.GetPolicy().GetRate(), rec.RateMissing, rec.RateAtMs
	b.Fill(r.Clock())
	return b
}

// claimable returns the prefix of an index whose first job is the next one to claim. Otherwise it
// returns nil and, if a job is ready, the reason (promise Q16).
func claimable(r core.Reader, queue string, rec *storagev1.QueueRecord) ([]byte, queryv1.HeldBy) {
	policy := rec.GetPolicy()
	switch {
	case rec.Ready == 0:
		return nil, queryv1.HeldBy_HELD_BY_UNSPECIFIED
	case paused(r, rec):
		return nil, queryv1.HeldBy_HELD_BY_PAUSE
	case rec.AwaitsSpace:
		return nil, queryv1.HeldBy_HELD_BY_SPACE
	case rec.Ready == rec.PausedReady:
		return nil, queryv1.HeldBy_HELD_BY_LANE_PAUSE
	case policy.GetMaxRunning() > 0 && rec.Claimed >= policy.GetMaxRunning():
		return nil, queryv1.HeldBy_HELD_BY_MAX_RUNNING
	}
	jobs := nextLane(r, queue, rec)
	switch {
	case jobs == nil:
		return nil, queryv1.HeldBy_HELD_BY_MAX_RUNNING_PER_LANE
	case policy.GetRate() != nil && queueBucket(r, rec).Left() == 0:
		return nil, queryv1.HeldBy_HELD_BY_RATE
	}
	return jobs, queryv1.HeldBy_HELD_BY_UNSPECIFIED
}

// canClaim reports whether a job can be claimed now. While the timer is due, the waiting workers
// come first, and only the timer serves them: that bounds the work of other commands.
func (q *openQueue) canClaim() bool {
	if q.rec.Waiting > 0 && q.timerDue() {
		return false
	}
	jobs, _ := claimable(q.tx, q.name, &q.rec)
	return jobs != nil
}

func (q *openQueue) timerDue() bool {
	return q.rec.WakeMs != 0 && core.Clock(q.rec.WakeMs) <= q.tx.Clock()
}

// takeToken counts a claim against the rate.
func (q *openQueue) takeToken() {
	if limit := q.rec.GetPolicy().GetRate(); limit != nil {
		b := queueBucket(q.tx, &q.rec)
		q.rec.RateMissing, q.rec.RateAtMs = b.Missing+limit.GetPeriodMs(), b.AtMs
	}
}

// armTimer sets the queue's timer to the next time at which the clock alone changes what can be
// claimed. If more is true, serve has left work for it.
func (q *openQueue) armTimer(more bool) {
	var due core.Clock
	switch limit := q.rec.GetPolicy().GetRate(); {
	case q.rec.AwaitsSpace:
		next := core.Later(q.tx, spaceCheckMS)
		due = min(next, cmp.Or(core.Clock(q.rec.WakeMs), next))
	case q.timerDue() && !paused(q.tx, &q.rec):
		return
	case more:
		due = max(q.tx.Clock(), 1)
	case q.rec.Pause != nil:
		due = core.Clock(q.rec.Pause.UntilMs)
	case limit != nil && q.rec.Waiting > 0:
		if _, held := claimable(q.tx, q.name, &q.rec); held == queryv1.HeldBy_HELD_BY_RATE {
			due = core.Later(q.tx, queueBucket(q.tx, &q.rec).Without(limit.GetBurst()-1))
		}
	}
	q.setTimer(due)
}

// setTimer moves the queue's timer, or with 0 removes it.
func (q *openQueue) setTimer(due core.Clock) {
	if core.Clock(q.rec.WakeMs) == due {
		return
	}
	if q.rec.WakeMs != 0 {
		core.ClearTimer(q.tx, core.Clock(q.rec.WakeMs), timerQueueWake, core.NameColumn(q.name))
	}
	if q.rec.WakeMs = int64(due); due != 0 {
		core.SetTimer(q.tx, due, timerQueueWake, core.NameColumn(q.name))
	}
}

// dropFlow removes the policy and all pauses.
func (q *openQueue) dropFlow() {
	if q.rec.Policy != nil || q.rec.Pause != nil || q.rec.WakeMs != 0 || q.rec.PausedLanes > 0 {
		q.resumeLanes()
		q.rec.Policy, q.rec.RateMissing, q.rec.RateAtMs, q.rec.AwaitsSpace = nil, 0, 0, false
		q.endPause()
		q.unblock()
	}
}
