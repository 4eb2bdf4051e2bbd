package queue

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// KickSelectedJobs makes the listed jobs ready, or the next dead or delayed ones.
func KickSelectedJobs(tx core.Tx, cmd *logv1.KickSelectedJobs) (*logv1.KickSelectedJobsResult, *logv1.Refusal) {
	result := &logv1.KickSelectedJobsResult{}
	if len(cmd.GetJobIds()) > 0 {
		skipped, refusal := eachListed(tx, cmd.GetQueue(), cmd.GetJobIds(), func(q *openQueue, j *job) bool {
			takes := cmd.GetClaimed() && j.rec.State == logv1.JobState_JOB_STATE_CLAIMED
			if !kickable(j.rec.State) && !takes || !j.isIn(cmd.GetOnlyState()) {
				return false
			}
			q.kick(j)
			result.Kicked++
			return true
		})
		if refusal != nil {
			return nil, refusal
		}
		result.SkippedJobIds = skipped
		return result, nil
	}
	if !kickable(cmd.GetState()) {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "only dead and delayed jobs can be kicked")
	}
	limit := int(cmd.GetLimit())
	if limit <= 0 || limit > maxJobsPerCall {
		limit = maxJobsPerCall
	}
	w, refusal := openWalk(tx, cmd.GetQueue(), cmd.GetCursor(), limit)
	if refusal != nil {
		return nil, refusal
	}
	result.Next = w.run(cmd.GetState(), func(j *job) {
		w.q.kick(j)
		result.Kicked++
	})
	if result.Kicked > 0 {
		w.q.close()
	}
	return result, nil
}

// CancelJobs removes the listed jobs, as CancelJob does.
func CancelJobs(tx core.Tx, cmd *logv1.CancelJobs) (*logv1.CancelJobsResult, *logv1.Refusal) {
	skipped, refusal := eachListed(tx, cmd.GetQueue(), cmd.GetJobIds(), func(q *openQueue, j *job) bool {
		if !j.isIn(cmd.GetOnlyState()) {
			return false
		}
		q.cancel(j, cmd.GetReason())
		return true
	})
	if refusal != nil {
		return nil, refusal
	}
	return &logv1.CancelJobsResult{Canceled: int64(len(cmd.GetJobIds()) - len(skipped)), SkippedJobIds: skipped}, nil
}

// isIn reports whether a job is in a state, which may be allStates.
func (j *job) isIn(state logv1.JobState) bool { return state == allStates || j.rec.State == state }

// eachListed calls change for each listed job. It returns the IDs of the jobs that do not exist
// or for which change returned false.
func eachListed(tx core.Tx, queue string, ids []uint64, change func(*openQueue, *job) bool) (skipped []uint64, _ *logv1.Refusal) {
	if len(ids) > maxJobsPerCall {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "a list has at most %d jobs, not %d", maxJobsPerCall, len(ids))
	}
	if tx.Get(queueKey(tx, queue)) == nil {
		return nil, noQueue(queue)
	}
	q := open(tx, queue)
	for _, id := range ids {
		if j, found := findJob(tx, queue, id); !found || !change(q, j) {
			skipped = append(skipped, id)
		}
	}
	if len(skipped) < len(ids) {
		q.close()
	}
	return skipped, nil
}

// PurgeQueue removes the next jobs in a state. Without a state, it spares only claimed jobs.
func PurgeQueue(tx core.Tx, cmd *logv1.PurgeQueue) (*logv1.PurgeQueueResult, *logv1.Refusal) {
	if _, known := logv1.JobState_name[int32(cmd.GetState())]; !known {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "there is no job state %d", cmd.GetState())
	}
	w, refusal := openWalk(tx, cmd.GetQueue(), cmd.GetCursor(), maxJobsPerCall)
	if refusal != nil {
		return nil, refusal
	}
	if last := cmd.GetLastJobId(); last != 0 {
		w.cursor.LastJobId = min(w.cursor.LastJobId, last)
	}
	result := &logv1.PurgeQueueResult{}
	result.Next = w.run(cmd.GetState(), func(j *job) {
		if cmd.GetLane() != "" && j.rec.Lane != cmd.GetLane() {
			return
		}
		if cmd.GetState() != allStates || j.rec.State != logv1.JobState_JOB_STATE_CLAIMED {
			w.q.cancel(j, cmd.GetReason())
			result.Removed++
		}
	})
	if result.Removed > 0 {
		w.q.close()
	}
	return result, nil
}

// deletePauseMS is how long a step of a deletion keeps workers from starting the remaining jobs. The
// pause has an end, because the next step may never come.
const deletePauseMS = 30_000

// DeleteQueue removes the next jobs of a queue, and the queue with its policy after the last job.
// Jobs that were enqueued since the first step stay, as if they had created the queue again. Waiting workers keep
// their positions, as they do before a queue's first job.
func DeleteQueue(tx core.Tx, cmd *logv1.DeleteQueue) (*logv1.DeleteQueueResult, *logv1.Refusal) {
	w, refusal := openWalk(tx, cmd.GetQueue(), cmd.GetCursor(), maxJobsPerCall)
	if refusal != nil {
		return nil, refusal
	}
	q, result := w.q, &logv1.DeleteQueueResult{}
	result.Next = w.run(allStates, func(j *job) {
		q.cancel(j, cmd.GetReason())
		result.Removed++
	})
	if result.Removed > 0 {
		if result.Next != nil && core.Since(tx, core.Format14) {
			q.pauseAtLeast("the queue is being deleted", deletePauseMS)
		}
		q.close()
	}
	if result.Next != nil {
		return result, nil
	}
	q.dropFlow()
	result.NewJobs, result.WaitingWorkers = q.jobs(), q.rec.Waiting
	if result.NewJobs == 0 {
		q.drop()
	}
	return result, nil
}

// drop removes the record of a queue without jobs, except for the count of its waiting workers.
// It raises the ID above which the namespace's new queues begin, so job IDs never repeat.
func (q *openQueue) drop() {
	q.tx.NextRevision()
	q.dropEnds()
	floor := core.LoadRecovery(q.tx)
	if q.skipIDs(floor); q.rec.LastJobId > floor.LastJobId {
		floor.LastJobId = q.rec.LastJobId
		core.Save(q.tx, core.RecoveryKey(q.tx), floor)
	}
	waiting := q.rec.Waiting
	if waiting == 0 {
		q.tx.Delete(queueKey(q.tx, q.name))
		return
	}
	q.rec.Reset()
	q.rec.Waiting = waiting
	q.close()
}
