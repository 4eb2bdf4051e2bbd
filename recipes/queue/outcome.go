package queue

import (
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A queue can tell how a job ended after it has removed the job (guarantee Q22). The usual end, an ack,
// writes no record: a missing job from QueueRecord.KnownFrom on was done, unless a record says otherwise.
//
//	JobEnd        the last keptEnds outcomes that cannot be inferred, or that belong to a deduplication ID
//	JobEndOrder   a ring of their job IDs, which selects the record to evict
//	JobLastDedup  the last job that freed a deduplication ID, while it is in Job or JobEnd
//	JobLostResult for each remainder of an ID divided by keptEnds, the last removed job that had a result
const (
	keptEnds = 1000
	// keptErrorBytes limits the text of a JobEnd, because jobs are also removed at a disk limit.
	keptErrorBytes = 96
)

// jobEnd is an outcome, with the last error or the reason of the cancellation.
type jobEnd struct {
	outcome logv1.JobOutcome
	text    string
}

var endDone = jobEnd{outcome: logv1.JobOutcome_JOB_OUTCOME_DONE}

// end returns the outcome that the job's state shows, and whether the job has ended.
func (j *job) end() (jobEnd, bool) {
	switch j.rec.State {
	case logv1.JobState_JOB_STATE_DONE:
		return endDone, true
	case logv1.JobState_JOB_STATE_DEAD:
		return jobEnd{logv1.JobOutcome_JOB_OUTCOME_DEAD, j.lastError()}, true
	}
	return jobEnd{outcome: logv1.JobOutcome_JOB_OUTCOME_PENDING}, false
}

// announce notifies the producers that wait for a job.
func (q *openQueue) announce(j *job, end jobEnd) {
	q.tx.Emit(&queryv1.Event{Body: &queryv1.Event_JobEnd{JobEnd: &queryv1.JobEndEvent{
		Queue: q.name, JobId: j.id, DedupId: j.rec.DedupId, Outcome: end.outcome, Error: end.text,
	}}})
}

// keepOutcomes makes the queue keep outcomes if the format allows it, and reports whether it does. A queue
// that has begun continues in a batch that states no format: a gap would make a canceled job look done.
func (q *openQueue) keepOutcomes() bool {
	if q.rec.KnownFrom == 0 && core.Since(q.tx, core.Format15) {
		q.rec.KnownFrom = q.rec.LastJobId + 1
	}
	return q.rec.KnownFrom != 0
}

// recordEnd keeps the outcome of a job that is being removed.
func (q *openQueue) recordEnd(j *job, end jobEnd) {
	q.skipIDs(core.LoadRecovery(q.tx)) // after a restore, that changes KnownFrom
	if !q.keepOutcomes() || end == endDone && j.id >= q.rec.KnownFrom && j.rec.DedupId == "" {
		return
	}
	slot := numberedKey(q.tx, keys.JobEndOrder, q.name, q.rec.EndsTotal%keptEnds)
	if q.rec.EndsTotal >= keptEnds {
		q.evictEnd(jobAt(q.tx, slot))
	}
	q.rec.EndsTotal++
	q.tx.Set(slot, keys.U64(nil, j.id))
	core.Save(q.tx, numberedKey(q.tx, keys.JobEnd, q.name, j.id), &storagev1.JobEndRecord{
		Outcome: end.outcome, DedupId: j.rec.DedupId,
		Error: strings.ToValidUTF8(end.text[:min(len(end.text), keptErrorBytes)], ""),
	})
}

// evictEnd removes the outcome of a job.
func (q *openQueue) evictEnd(id uint64) {
	key, rec := numberedKey(q.tx, keys.JobEnd, q.name, id), &storagev1.JobEndRecord{}
	core.Load(q.tx, key, rec)
	q.tx.Delete(key)
	if rec.Outcome != logv1.JobOutcome_JOB_OUTCOME_DONE {
		q.rec.KnownFrom = max(q.rec.KnownFrom, id+1)
	}
	if last := lastDedupKey(q.tx, q.name, rec.DedupId); rec.DedupId != "" && jobAt(q.tx, last) == id {
		q.tx.Delete(last)
	}
}

// dropEnds removes all outcomes of a queue that is being deleted.
func (q *openQueue) dropEnds() {
	for n := range min(q.rec.EndsTotal, keptEnds) {
		slot := numberedKey(q.tx, keys.JobEndOrder, q.name, n)
		q.evictEnd(jobAt(q.tx, slot))
		q.tx.Delete(slot)
	}
	var lost [][]byte
	prefix := keys.Name(keys.Prefix(q.tx.Namespace(), keys.JobLostResult), q.name)
	q.tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		lost = append(lost, key)
		return true
	})
	for _, key := range lost {
		q.tx.Delete(key)
	}
}

// recordLostResult notes that a job that is being removed had a result, unless a later job has its slot.
func (q *openQueue) recordLostResult(j *job) {
	lost := &storagev1.JobLostResultRecord{JobId: j.id, Loss: logv1.ResultLoss_RESULT_LOSS_EXPIRED}
	if j.droppedResult() {
		lost.Loss = logv1.ResultLoss_RESULT_LOSS_DROPPED
	} else if len(j.rec.Result) == 0 {
		return
	}
	key, rival := numberedKey(q.tx, keys.JobLostResult, q.name, j.id%keptEnds), &storagev1.JobLostResultRecord{}
	if core.Since(q.tx, core.Format16) && (!core.Load(q.tx, key, rival) || rival.JobId < j.id) {
		core.Save(q.tx, key, lost)
	}
}

// lostResult returns why a removed job has no result. If a later job has its slot, it may have had one.
func lostResult(r core.Reader, queue string, id uint64) logv1.ResultLoss {
	var lost storagev1.JobLostResultRecord
	switch core.Load(r, numberedKey(r, keys.JobLostResult, queue, id%keptEnds), &lost); {
	case lost.JobId == id:
		return lost.Loss
	case lost.JobId > id:
		return logv1.ResultLoss_RESULT_LOSS_EXPIRED
	}
	return logv1.ResultLoss_RESULT_LOSS_UNSPECIFIED
}

// selectJob returns the ID of the job that a query selects, or 0 for an unknown deduplication ID.
func selectJob(r core.Reader, queue string, id uint64, dedupID string) uint64 {
	if dedupID == "" {
		return id
	}
	if id, found := dedupJob(r, queue, dedupID); found {
		return id
	}
	return jobAt(r, lastDedupKey(r, queue, dedupID))
}

// GetJobOutcome returns how a job has ended.
func GetJobOutcome(r core.Reader, query *queryv1.GetJobOutcome) (*queryv1.GetJobOutcomeResult, *logv1.Refusal) {
	queue := query.GetQueue()
	id := selectJob(r, queue, query.GetJobId(), query.GetDedupId())
	result := &queryv1.GetJobOutcomeResult{JobId: id, Outcome: logv1.JobOutcome_JOB_OUTCOME_UNKNOWN}
	var kept storagev1.JobEndRecord
	var rec storagev1.QueueRecord
	switch j, found := findJob(r, queue, id); {
	case found:
		end, ended := j.end()
		if result.Outcome, result.Error = end.outcome, end.text; ended {
			result.Job = j.info(r, queue)
		}
		if j.droppedResult() {
			result.ResultLoss = logv1.ResultLoss_RESULT_LOSS_DROPPED
		}
		return result, nil
	case core.Load(r, numberedKey(r, keys.JobEnd, queue, id), &kept):
		result.Outcome, result.Error = kept.Outcome, kept.Error
	case core.Load(r, queueKey(r, queue), &rec) && rec.KnownFrom != 0 && rec.KnownFrom <= id && id <= rec.LastJobId:
		result.Outcome = logv1.JobOutcome_JOB_OUTCOME_DONE
	}
	if result.Outcome == logv1.JobOutcome_JOB_OUTCOME_DONE {
		result.ResultLoss = lostResult(r, queue, id)
	}
	return result, nil
}

func lastDedupKey(r core.Reader, queue, dedupID string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobLastDedup), queue), dedupID)
}
