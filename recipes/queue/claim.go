package queue

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ClaimJobs claims the first ready jobs for a session, or adds it to the waiting
// workers if none is claimable. No worker waits while jobs are claimable, so a claim never
// overtakes an earlier claim (promise R4).
func ClaimJobs(tx core.Tx, cmd *logv1.ClaimJobs) (*logv1.ClaimJobsResult, *logv1.Refusal) {
	if cmd.GetMax() > maxJobsPerCall {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "a claim takes at most %d jobs, not %d", maxJobsPerCall, cmd.GetMax())
	}
	if refusal := core.CheckSession(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	worker := &storagev1.QueueWaiterRecord{
		LeaseId: cmd.GetLeaseId(),
		Max:     max(cmd.GetMax(), 1),
		ClaimMs: cmp.Or(max(cmd.GetClaimMs(), 0), defaultClaimMS),
		Card:    core.SessionCard(tx, cmd.GetLeaseId(), cmd.GetCard()),

		Confirms: cmd.GetConfirms(),
	}
	q := open(tx, cmd.GetQueue())
	result := &logv1.ClaimJobsResult{AllowsAhead: cmd.GetConfirms() && !cmd.GetNoAhead() && q.allowsAhead()}
	var jobs []*job
	if q.canClaim() {
		ahead := min(max(cmd.GetAhead(), 0), worker.Max)
		q.several = worker.Max > 1 && q.rec.Ready > 1
		worker.Max -= ahead
		if jobs = q.claim(worker, false, nil); result.AllowsAhead && len(jobs) == int(worker.Max) {
			jobs = q.claimAhead(jobs, worker, ahead)
		}
	}
	if len(jobs) == 0 {
		if q.postponed > 0 {
			q.close()
		}
		if cmd.GetWaitMs() == 0 || cmd.GetAhead() > 0 {
			return result, nil
		}
		return q.await(worker, cmd.GetWaitMs())
	}

	result.Jobs = make([]*logv1.ClaimedJob, 0, len(jobs))
	for _, j := range jobs {
		result.Jobs = append(result.Jobs, j.claimed(tx, q.name))
	}
	q.close()
	return result, nil
}

// claim claims the next jobs for a worker: up to the number that it wants, that the policy
// allows, and whose bodies fit in one response. It only reads the heads of indexes, so its
// cost does not depend on the length of the queue. j is the next job, if the caller has read it.
func (q *openQueue) claim(worker *storagev1.QueueWaiterRecord, waited bool, j *job) (jobs []*job) {
	for bytes := int64(0); len(jobs) < int(worker.GetMax()); j = nil {
		if j == nil {
			if j = q.next(); j == nil {
				break
			}
		}
		if q.excluded(j, worker) {
			if waited && q.rec.Waiting > 0 {
				break // serve offers it to the other workers
			}
			q.postpone(j)
			continue
		}
		if bytes += j.rec.BodyBytes; len(jobs) > 0 && bytes > maxBytesPerCall {
			break
		}
		q.grant(j, worker, waited)
		jobs = append(jobs, j)
	}
	return jobs
}

// next returns the job that the next claim gets, or nil.
func (q *openQueue) next() *job {
	index, _ := claimable(q.tx, q.name, &q.rec)
	if index == nil {
		return nil
	}
	return q.first(index)
}

// grant gives a ready job to a worker.
//
// A worker that can confirm claims has to do so if the job's start is uncertain: after a wait, during which
// the worker may have died, or if it was claimed ahead. It also does for a job's last attempt.
// Other claims save the extra commit. It may start the job first,
// except for the last attempt, and after such a claim was lost: the job may crash its workers.
func (q *openQueue) grant(j *job, worker *storagev1.QueueWaiterRecord, uncertain bool) {
	q.clearState(j)
	q.takeToken()
	isolate := q.suspect(j) && !runsSuspect(q.tx, worker)
	j.rec.Attempt++
	j.rec.Receipt = int64(q.tx.NextRevision())
	j.rec.LeaseId = worker.GetLeaseId()
	j.rec.ClaimMs = worker.GetClaimMs()
	j.rec.Worker = worker.GetCard()
	if isolate {
		q.isolate(j)
	}
	last := j.rec.Attempt >= j.rec.MaxAttempts
	j.rec.Unconfirmed = worker.GetConfirms() && (uncertain || last)
	if core.Since(q.tx, core.Format14) {
		j.rec.MayStart = j.rec.Unconfirmed && !last && q.mayStartUnconfirmed(j)
	}
	q.resetStall()
	if limit := q.timeLimit(j); limit > 0 {
		j.rec.TimeoutDueMs = int64(core.Later(q.tx, limit))
	}
	q.setState(j, logv1.JobState_JOB_STATE_CLAIMED, j.claimEnd(q.tx))
}

// mayStartUnconfirmed reports whether an attempt other than the last can start before its confirmation.
func (q *openQueue) mayStartUnconfirmed(j *job) bool {
	limit := q.timeLimit(j)
	return !j.rec.MustConfirm && (limit == 0 || limit >= confirmWithinMS)
}

// timeLimit returns the milliseconds that an attempt may take, 0 without a limit.
func (q *openQueue) timeLimit(j *job) int64 {
	return cmp.Or(j.rec.TimeoutMs, q.rec.GetPolicy().GetJobTimeoutMs())
}

// claimEnd returns the end of a claim that begins or is extended now.
func (j *job) claimEnd(r core.Reader) core.Clock {
	end := core.Later(r, j.rec.ClaimMs)
	return min(end, cmp.Or(core.Clock(j.rec.TimeoutDueMs), end))
}

// timeLeft returns the milliseconds until a claimed job reaches its time limit, 0 without one.
func (j *job) timeLeft(r core.Reader) int64 {
	if j.rec.TimeoutDueMs == 0 {
		return 0
	}
	return max(j.rec.TimeoutDueMs-int64(r.Clock()), 1)
}

// ExtendClaim moves the end of a claim, and confirms it. Like the renewal of a lease, it
// takes no revision.
func ExtendClaim(tx core.Tx, cmd *logv1.ExtendClaim) (*logv1.ExtendClaimResult, *logv1.Refusal) {
	j, refusal := ownClaim(tx, cmd.GetQueue(), cmd.GetJobId(), cmd.GetReceipt())
	if refusal != nil {
		return nil, refusal
	}
	j.rec.ClaimMs = cmp.Or(max(cmd.GetClaimMs(), 0), j.rec.ClaimMs)
	j.rec.Extended = core.Since(tx, core.Format17) && (!j.rec.Unconfirmed || j.rec.MayStart)
	j.rec.Unconfirmed, j.rec.MayStart = false, false
	if cmd.GetNote() != "" {
		j.rec.Note = cmd.GetNote()
	}
	j.claimUntil(tx, cmd.GetQueue(), j.claimEnd(tx))
	return &logv1.ExtendClaimResult{}, nil
}

// claimUntil moves the end of a job's claim, and saves the job.
func (j *job) claimUntil(tx core.Tx, queue string, due core.Clock) {
	if j.leaveClaimSet(tx, queue) {
		j.rec.DueMs = int64(due)
		j.indexClaim(tx, queue, false)
	} else {
		columns := jobColumns(queue, j.id)
		core.ClearTimer(tx, core.Clock(j.rec.DueMs), timerClaim, columns)
		j.rec.DueMs = int64(due)
		core.SetTimer(tx, due, timerClaim, columns)
	}
	core.Save(tx, jobKey(tx, queue, j.id), &j.rec)
}

// ownClaim returns a claimed job if the receipt is current and the caller has the claim.
func ownClaim(tx core.Tx, queue string, id uint64, receipt int64) (*job, *logv1.Refusal) {
	j, refusal := currentClaim(tx, queue, id, receipt)
	if refusal == nil {
		refusal = core.CheckHolder(tx, j.rec.LeaseId)
	}
	if refusal != nil {
		return nil, refusal
	}
	return j, nil
}

// currentClaim returns a claimed job if the receipt is current (promise R3), otherwise
// a refusal with the job's state.
func currentClaim(r core.Reader, queue string, id uint64, receipt int64) (*job, *logv1.Refusal) {
	j, found := findJob(r, queue, id)
	switch {
	case !found:
		return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no job %d", queue, id)
	case j.rec.State != logv1.JobState_JOB_STATE_CLAIMED, core.SessionEnding(r, j.rec.LeaseId):
		return nil, core.Refuse(logv1.Reason_REASON_STALE_RECEIPT, "job %d is not claimed any more", id)
	case j.rec.Receipt != receipt:
		refusal := core.Refuse(logv1.Reason_REASON_STALE_RECEIPT, "job %d has been claimed again", id)
		refusal.Token, refusal.Holder = j.rec.Receipt, j.rec.Worker
		return nil, refusal
	}
	return j, nil
}

// ClaimReceiptIs reports whether a worker's claim is current.
func ClaimReceiptIs(r core.Reader, queue string, jobID uint64, receipt int64) bool {
	_, refusal := currentClaim(r, queue, jobID, receipt)
	return refusal == nil
}

// claimedJob returns a claimed job for its worker, or nil if the receipt is not
// current.
func claimedJob(r core.Reader, queue string, jobID uint64, receipt int64) *logv1.ClaimedJob {
	j, refusal := currentClaim(r, queue, jobID, receipt)
	if refusal != nil {
		return nil
	}
	return j.claimed(r, queue)
}

// claimed returns a claimed job for its worker.
func (j *job) claimed(r core.Reader, queue string) *logv1.ClaimedJob {
	return &logv1.ClaimedJob{
		JobId:       j.id,
		Receipt:     j.rec.Receipt,
		Body:        r.Get(jobBodyKey(r, queue, j.id)),
		Attempt:     j.rec.Attempt,
		MaxAttempts: j.rec.MaxAttempts,
		Priority:    j.rec.Priority,
		Group:       j.rec.Group,
		Headers:     j.rec.Headers,
		ClaimMs:     j.rec.ClaimMs,
		EnqueuedMs:  j.rec.EnqueuedMs,
		ReadyMs:     j.rec.ReadyMs,
		Unconfirmed: j.rec.Unconfirmed,
		MayStart:    j.rec.MayStart,
		Lane:        j.rec.Lane,
		TimeoutMs:   j.timeLeft(r),
		KeySuffix:   j.rec.KeySuffix,
	}
}
