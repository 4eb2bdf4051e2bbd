package queue

import (
	"cmp"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// How an attempt ended. The words are stored and shown to people.
const (
	attemptAcked    = "acked"
	attemptNacked   = "nacked"
	attemptReturned = "returned"
	attemptExpired  = "expired"
	attemptTimedOut = "timed out"
	attemptLost     = "session lost"
	attemptBuried   = "buried"
	attemptCanceled = "canceled"
)

// mayNotHaveStarted is added to the stored reason of a last attempt whose worker has given no sign of starting it.
const mayNotHaveStarted = "the job may not have started"

// AckJob finishes a job. The job is kept for its own or the queue's retention time, or for an hour
// if there is none but it has a result; otherwise it is removed.
func AckJob(tx core.Tx, cmd *logv1.AckJob) (*logv1.AckJobResult, *logv1.Refusal) {
	j, refusal := ownClaim(tx, cmd.GetQueue(), cmd.GetJobId(), cmd.GetReceipt())
	if refusal != nil {
		return nil, refusal
	}
	q := open(tx, cmd.GetQueue())
	q.rec.AckedTotal++
	retain := cmp.Or(j.rec.RetainMs, q.rec.GetPolicy().GetRetainDoneMs())
	if cmd.GetAtLimit() {
		q.makeSpace(j, cmd.GetResult(), retain > 0)
	}
	q.rec.AwaitsSpace = q.rec.AwaitsSpace || cmd.GetHoldQueue()
	if retain == 0 && len(cmd.GetResult()) > 0 {
		retain = defaultRetainMS
	}
	if retain > 0 && cmd.GetResultDropped() {
		j.remember(tx, attemptAcked, resultDropped)
	} else if retain > 0 {
		j.remember(tx, attemptAcked, "")
	}
	q.clearState(j)
	q.finish(j)
	if retain > 0 {
		j.rec.Result, j.rec.Stack = cmd.GetResult(), ""
		q.setState(j, logv1.JobState_JOB_STATE_DONE, core.Later(tx, retain))
	} else {
		if cmd.GetResultDropped() {
			j.remember(tx, attemptAcked, resultDropped) // for erase
		}
		q.erase(j, endDone)
	}
	q.announce(j, endDone)
	q.close()
	return &logv1.AckJobResult{ResultDropped: cmd.GetResultDropped()}, nil
}

// NackJob ends an attempt as failed. The job is retried after the given delay or its
// back-off, or is dead if it has no attempts left. If the job did not fail, the attempt
// does not count.
func NackJob(tx core.Tx, cmd *logv1.NackJob) (*logv1.NackJobResult, *logv1.Refusal) {
	j, refusal := ownClaim(tx, cmd.GetQueue(), cmd.GetJobId(), cmd.GetReceipt())
	if refusal != nil {
		return nil, refusal
	}
	if cmd.GetAtLimit() && !cmd.GetLackedSpace() && len(j.rec.History) > 0 {
		j.rec.History = j.rec.History[1:]
	}
	q := open(tx, cmd.GetQueue())
	if cmd.GetNotFailed() {
		q.giveBack(j, cmd.GetReason(), core.Later(tx, max(cmd.GetDelayMs(), 0)))
		q.close()
		return &logv1.NackJobResult{}, nil
	}
	delay := cmd.GetDelayMs()
	if delay < 0 {
		delay = j.backoff()
	}
	if cmd.GetLackedSpace() {
		delay = max(delay, j.spaceBackoff())
	}
	q.rec.NackedTotal++
	dead := q.fail(j, failure{attemptNacked, cmd.GetReason(), cmd.GetStack(), cmd.GetLackedSpace()}, core.Later(tx, delay))
	q.close()
	return &logv1.NackJobResult{Dead: dead}, nil
}

// expireClaim ends a claim that has expired or reached its time limit. Extensions move the end of
// a claim, so only the timer of the current end counts (promise T4).
func expireClaim(tx core.Tx, queue string, jobID uint64, due core.Clock) {
	j, found := findJob(tx, queue, jobID)
	if !found || j.rec.State != logv1.JobState_JOB_STATE_CLAIMED || core.Clock(j.rec.DueMs) != due || due > tx.Clock() {
		return
	}
	q := open(tx, queue)
	q.rec.ExpiredTotal++
	cause, outcome := CauseClaimExpired, attemptExpired
	if j.rec.TimeoutDueMs != 0 && due >= core.Clock(j.rec.TimeoutDueMs) {
		cause, outcome = CauseTimedOut, attemptTimedOut
	}
	emitLostClaim(tx, queue, j, cause, "")
	q.fail(j, failure{outcome: outcome}, core.Later(tx, j.backoff()))
	q.close()
}

// loseClaim ends a claim of a session that has ended. The job may not be at fault, so
// it is ready at once. The attempt counts, so that a job that kills its workers is dead
// eventually.
func loseClaim(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	j, found := findJob(tx, p.Name, p.Job)
	if !found || j.rec.State != logv1.JobState_JOB_STATE_CLAIMED || j.rec.LeaseId != end.LeaseID {
		return
	}
	q := open(tx, p.Name)
	emitLostClaim(tx, p.Name, j, end.Cause, end.Reason())
	reason := end.Cause
	if end.Disconnected {
		reason = "session expired after a disconnect"
	}
	q.fail(j, failure{outcome: attemptLost, reason: reason}, 0)
	q.close()
}

// BuryJob marks a job as dead, for its worker or an administrator.
func BuryJob(tx core.Tx, cmd *logv1.BuryJob) (*logv1.BuryJobResult, *logv1.Refusal) {
	j, found := findJob(tx, cmd.GetQueue(), cmd.GetJobId())
	if cmd.GetReceipt() != 0 || !found {
		var refusal *logv1.Refusal
		if j, refusal = ownClaim(tx, cmd.GetQueue(), cmd.GetJobId(), cmd.GetReceipt()); refusal != nil {
			return nil, refusal
		}
	}
	switch j.rec.State {
	case logv1.JobState_JOB_STATE_DEAD, logv1.JobState_JOB_STATE_DONE:
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "job %d is %s", j.id, stateName(j.rec.State))
	case logv1.JobState_JOB_STATE_CLAIMED:
		if cmd.GetReceipt() == 0 {
			emitLostClaim(tx, cmd.GetQueue(), j, "buried", cmd.GetReason())
		}
	}
	q := open(tx, cmd.GetQueue())
	if cmd.GetReceipt() != 0 {
		j.rec.Stack = cmd.GetStack()
	}
	q.bury(j, attemptBuried, cmd.GetReason())
	q.close()
	return &logv1.BuryJobResult{}, nil
}

// CancelJob removes a job in any state. A worker that has claimed it is notified and
// can no longer finish it.
func CancelJob(tx core.Tx, cmd *logv1.CancelJob) (*logv1.CancelJobResult, *logv1.Refusal) {
	result := &logv1.CancelJobResult{}
	if cmd.GetDedupId() != "" {
		if result.JobId, _ = dedupJob(tx, cmd.GetQueue(), cmd.GetDedupId()); result.JobId == 0 {
			return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no unfinished job with the deduplication ID %q", cmd.GetQueue(), cmd.GetDedupId())
		}
	}
	j, found := findJob(tx, cmd.GetQueue(), cmp.Or(result.JobId, cmd.GetJobId()))
	if !found {
		return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no job %d", cmd.GetQueue(), cmd.GetJobId())
	}
	q := open(tx, cmd.GetQueue())
	q.cancel(j, cmd.GetReason())
	if cmd.GetDedupId() != "" {
		q.cancelTwin(j, cmd.GetReason())
	}
	q.close()
	return result, nil
}

// cancel removes a job, and notifies its worker if it is claimed. A done or dead job keeps its outcome.
func (q *openQueue) cancel(j *job, reason string) {
	if j.rec.State == logv1.JobState_JOB_STATE_CLAIMED {
		emitLostClaim(q.tx, q.name, j, attemptCanceled, reason)
	}
	q.clearState(j)
	q.finish(j)
	end, ended := j.end()
	if !ended {
		end = jobEnd{logv1.JobOutcome_JOB_OUTCOME_CANCELED, reason}
		q.announce(j, end)
	}
	q.erase(j, end)
}

// forgetJob removes a done or dead job whose retention time has passed.
func forgetJob(tx core.Tx, queue string, jobID uint64, _ core.Clock) {
	j, found := findJob(tx, queue, jobID)
	end, ended := j.end()
	if !found || !ended || j.rec.DueMs == 0 || core.Clock(j.rec.DueMs) > tx.Clock() {
		return
	}
	q := open(tx, queue)
	q.clearState(j)
	if end != endDone {
		q.finish(j)
	}
	q.erase(j, end)
	q.close()
}

// giveBack ends an attempt without counting it.
func (q *openQueue) giveBack(j *job, reason string, due core.Clock) {
	j.remember(q.tx, attemptReturned, reason)
	q.clearState(j)
	j.rec.Attempt--
	q.schedule(j, due)
}

// failure is how an attempt has failed.
type failure struct {
	outcome, reason, stack string
	// lackedSpace keeps it out of the history, unless the job dies. A whole backlog may fail in that way.
	lackedSpace bool
}

// fail ends an attempt. It returns true if it was the last attempt. The loss of an
// unconfirmed claim does not count, because its worker may never have started the job.
func (q *openQueue) fail(j *job, how failure, due core.Clock) (dead bool) {
	if j.rec.Unconfirmed && how.outcome != attemptNacked {
		reason := "the worker never received the job"
		if j.rec.MayStart {
			reason, j.rec.MustConfirm = "the worker never confirmed the job", true
		}
		q.giveBack(j, reason, 0)
		return false
	}
	j.rec.Stack = how.stack
	if lostWorker(how.outcome, how.reason) && q.isolated(j) {
		how.reason = strings.TrimPrefix(how.reason+"; "+j.suspicion(), "; ")
	}
	if j.rec.Attempt >= j.rec.MaxAttempts {
		if lostWorker(how.outcome, how.reason) && !j.rec.Extended && core.Since(q.tx, core.Format17) {
			how.reason = strings.TrimPrefix(how.reason+"; "+mayNotHaveStarted, "; ")
		}
		q.bury(j, how.outcome, how.reason)
		return true
	}
	if !how.lackedSpace {
		j.remember(q.tx, how.outcome, how.reason)
	}
	q.clearState(j)
	q.schedule(j, due)
	return false
}

// bury marks a job as dead. Its group continues without it. Its dedup ID selects it unless
// another job has that ID.
func (q *openQueue) bury(j *job, outcome, reason string) {
	j.remember(q.tx, outcome, reason)
	q.clearState(j)
	var expires core.Clock
	if ms := q.rec.GetPolicy().GetExpireDeadMs(); ms > 0 {
		expires = core.Later(q.tx, ms)
	}
	q.setState(j, logv1.JobState_JOB_STATE_DEAD, expires)
	q.advanceGroup(j)
	q.passDedup(j)
	end, _ := j.end()
	q.announce(j, end)
}

// remember adds the current attempt to the job's history.
func (j *job) remember(tx core.Tx, outcome, reason string) {
	j.rec.History = append(j.rec.History, &logv1.JobAttempt{
		Attempt: j.rec.Attempt,
		Worker:  j.rec.Worker,
		EndedMs: tx.WallMS(),
		Outcome: outcome,
		Reason:  reason,
	})
	if extra := len(j.rec.History) - maxJobHistory; extra > 0 {
		j.rec.History = j.rec.History[extra:]
	}
}

// backoff returns the delay after the job's current attempt. It doubles with each
// attempt, up to the maximum.
func (j *job) backoff() int64 {
	wait, longest := j.rec.BackoffMs, j.rec.MaxBackoffMs
	if wait < 0 {
		return 0
	}
	if longest < 0 {
		longest = 1 << 53
	}
	for n := int32(1); n < j.rec.Attempt && wait < longest; n++ {
		wait *= 2
	}
	return min(wait, longest)
}

// emitLostClaim notifies a worker that it has lost its claim.
func emitLostClaim(tx core.Tx, queue string, j *job, cause, reason string) {
	tx.NextRevision()
	core.EmitLost(tx, &queryv1.LostEvent{
		Kind:    queryv1.LostEvent_KIND_CLAIM,
		Name:    queue,
		Token:   j.rec.Receipt,
		LeaseId: j.rec.LeaseId,
		Cause:   cause,
		Reason:  reason,
		JobId:   j.id,
	})
}
