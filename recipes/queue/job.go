package queue

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// job is a job and its record.
type job struct {
	id  uint64
	rec storagev1.JobRecord
}

// findJob reads a job, and returns false if there is none.
func findJob(r core.Reader, queue string, id uint64) (*job, bool) {
	j := &job{id: id}
	return j, core.Load(r, jobKey(r, queue, id), &j.rec)
}

// JobRecord returns the record of a job, or nil if there is none.
func JobRecord(r core.Reader, queue string, id uint64) *storagev1.JobRecord {
	if j, found := findJob(r, queue, id); found {
		return &j.rec
	}
	return nil
}

// mustJob reads a job from an index. It panics if there is none.
func mustJob(r core.Reader, queue string, id uint64) *job {
	j, found := findJob(r, queue, id)
	if !found {
		panic(fmt.Sprintf("recipes: queue %q lists job %d, which has no record", queue, id))
	}
	return j
}

// A job is in exactly one state. Only setState and clearState change the state with its
// indexes, timer and counts, so these stay consistent. Both take the command's revision.

// setState puts a job without a state into one.
func (q *openQueue) setState(j *job, state logv1.JobState, due core.Clock) {
	q.tx.NextRevision()
	j.rec.State, j.rec.DueMs = state, int64(due)
	if state != logv1.JobState_JOB_STATE_CLAIMED {
		j.rec.ReadyMs = 0
	}
	switch state {
	case logv1.JobState_JOB_STATE_READY:
		if q.tx.WallMS() != j.rec.EnqueuedMs && core.Since(q.tx, core.Format18) {
			j.rec.ReadyMs = q.tx.WallMS()
		}
		q.tx.Set(j.readyKey(q.tx, q.name), keys.I64(nil, int64(q.tx.Clock())))
	case logv1.JobState_JOB_STATE_DELAYED:
		q.tx.Set(core.TimerKey(q.tx, due, timerJobReady, jobColumns(q.name, j.id)), q.growth(j))
	case logv1.JobState_JOB_STATE_CLAIMED:
		j.indexClaim(q.tx, q.name, q.several && core.Since(q.tx, core.Format17))
	case logv1.JobState_JOB_STATE_DONE:
		core.SetColdTimer(q.tx, due, timerJobForget, jobColumns(q.name, j.id))
		if core.Since(q.tx, core.Format16) && !core.Since(q.tx, core.Format17) {
			j.rec.DoneMs = max(int64(q.tx.Clock()), 1)
			q.tx.Set(j.doneKey(q.tx, q.name), []byte{})
		}
		if q.keepOutcomes() {
			j.rec.Completion = uint64(q.rec.AckedTotal)
			q.rec.OrderedDone++
			q.tx.Set(completionKey(q.tx, q.name, j.rec.Completion), keys.U64(nil, j.id))
		}
	case logv1.JobState_JOB_STATE_DEAD:
		if due != 0 {
			core.SetColdTimer(q.tx, due, timerJobForget, jobColumns(q.name, j.id))
		}
	case logv1.JobState_JOB_STATE_BLOCKED:
		q.tx.Set(q.blockedKey(j), []byte{})
	}
	if j.rec.AnyOrder && hasTurn(state) {
		q.tx.Set(groupTurnKey(q.tx, q.name, j.rec.Group), keys.U64(nil, j.id))
	}
	if state != logv1.JobState_JOB_STATE_READY && state != logv1.JobState_JOB_STATE_CLAIMED {
		q.tx.Set(stateKey(q.tx, q.name, state, j.id), []byte{})
	}
	if q.rec.Claimed > 0 && q.rec.Ready+q.rec.Blocked == 0 { // no job has waited until now
		q.resetStall()
	}
	q.countInLane(j, 1)
	*q.count(state)++
	core.Save(q.tx, jobKey(q.tx, q.name, j.id), &j.rec)
}

// clearState removes a job from its state. The caller puts it into another state or
// erases it.
func (q *openQueue) clearState(j *job) {
	q.tx.NextRevision()
	state, due := j.rec.State, core.Clock(j.rec.DueMs)
	switch state {
	case logv1.JobState_JOB_STATE_READY:
		q.tx.Delete(j.readyKey(q.tx, q.name))
	case logv1.JobState_JOB_STATE_DELAYED:
		core.ClearTimer(q.tx, due, timerJobReady, jobColumns(q.name, j.id))
	case logv1.JobState_JOB_STATE_CLAIMED:
		j.unindexClaim(q.tx, q.name)
		if q.isolated(j) {
			q.tx.Delete(j.suspectKey(q.tx))
		}
		j.rec.Receipt, j.rec.LeaseId, j.rec.ClaimMs = 0, 0, 0
		j.rec.Worker, j.rec.Note, j.rec.Unconfirmed = nil, "", false
		j.rec.TimeoutDueMs, j.rec.MayStart, j.rec.IsolatedUntilMs, j.rec.Extended = 0, false, 0, false
	case logv1.JobState_JOB_STATE_DONE:
		core.ClearColdTimer(q.tx, due, timerJobForget, jobColumns(q.name, j.id))
		if j.rec.DoneMs != 0 {
			q.tx.Delete(j.doneKey(q.tx, q.name))
		}
		if j.rec.Completion != 0 {
			q.rec.OrderedDone--
			q.tx.Delete(completionKey(q.tx, q.name, j.rec.Completion))
		}
	case logv1.JobState_JOB_STATE_DEAD:
		if due != 0 {
			core.ClearColdTimer(q.tx, due, timerJobForget, jobColumns(q.name, j.id))
		}
	case logv1.JobState_JOB_STATE_BLOCKED:
		q.tx.Delete(q.blockedKey(j))
	}
	if j.rec.AnyOrder && hasTurn(state) {
		q.tx.Delete(groupTurnKey(q.tx, q.name, j.rec.Group))
	}
	if state != logv1.JobState_JOB_STATE_READY && state != logv1.JobState_JOB_STATE_CLAIMED {
		q.tx.Delete(stateKey(q.tx, q.name, state, j.id))
	}
	q.countInLane(j, -1)
	*q.count(state)--
}

// count returns the queue's counter of a state.
func (q *openQueue) count(state logv1.JobState) *int64 {
	switch state {
	case logv1.JobState_JOB_STATE_READY:
		return &q.rec.Ready
	case logv1.JobState_JOB_STATE_DELAYED:
		return &q.rec.Delayed
	case logv1.JobState_JOB_STATE_CLAIMED:
		return &q.rec.Claimed
	case logv1.JobState_JOB_STATE_DEAD:
		return &q.rec.Dead
	case logv1.JobState_JOB_STATE_DONE:
		return &q.rec.Done
	case logv1.JobState_JOB_STATE_BLOCKED:
		return &q.rec.Blocked
	}
	panic(fmt.Sprintf("recipes: queue %q has a job in state %v", q.name, state))
}

// finish lets a job's group continue without it and frees its dedup ID. It does nothing
// for a finished job.
func (q *openQueue) finish(j *job) {
	q.advanceGroup(j)
	if j.rec.DedupId == "" {
		return
	}
	q.passDedup(j)
	if id, found := dedupJob(q.tx, q.name, j.rec.DedupId); found && id == j.id {
		q.tx.Delete(dedupKey(q.tx, q.name, j.rec.DedupId))
		if q.keepOutcomes() {
			q.tx.Set(lastDedupKey(q.tx, q.name, j.rec.DedupId), keys.U64(nil, j.id))
		}
	}
}

// erase removes a job without a state.
func (q *openQueue) erase(j *job, end jobEnd) {
	q.recordEnd(j, end)
	q.recordLostResult(j)
	q.tx.Delete(jobKey(q.tx, q.name, j.id))
	q.tx.Delete(jobBodyKey(q.tx, q.name, j.id))
}

// completionKey orders done jobs by their acks, the latest first.
func completionKey(r core.Reader, queue string, completion uint64) []byte {
	return numberedKey(r, keys.JobCompletion, queue, ^completion)
}

// growth returns the value of a delayed job's timer. If the job will have several hot records once it is
// ready, the value is their number, followed by the names in them. They then count against the memory limit
// from the start, so a backlog that becomes due does not exceed it.
//
// A new job counts as if it were alone in its lane and its group. No limit stops a retry, so a retry counts only the records that it has freed.
func (q *openQueue) growth(j *job) []byte {
	records, isNew := byte(1), len(j.rec.History) == 0
	if j.rec.Lane != "" {
		records++ // LaneJob
		if isNew || q.tx.Get(laneKey(q.tx, q.name, j.rec.Lane)) == nil {
			records += 2 // Lane and LaneOrder
		}
	}
	if j.rec.AnyOrder && isNew {
		records++ // JobGroupTurn
	}
	if records == 1 || !core.Since(q.tx, core.Format16) {
		return []byte{}
	}
	return append([]byte{records}, j.rec.Lane+j.rec.Group...)
}
