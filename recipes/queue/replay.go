package queue

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file only replays old entries, and reads what they have stored.
//
// In 0.6.0, retained done jobs gave way to new jobs, and results were dropped at a limit. The table JobDone has the
// jobs that were retained in format 16, in the order of their acks.

// freshResult is how long a done job stays below a limit, so that its producer can read the result.
const freshResult core.Clock = 10_000

func (j *job) doneKey(r core.Reader, queue string) []byte {
	return append(keys.I64(keys.Prefix(r.Namespace(), keys.JobDone), j.rec.DoneMs), jobColumns(queue, j.id)...)
}

// evictFor removes the oldest done jobs of the namespace, up to the number that the leader has set.
// It frees twice as much as the new job takes, so that the size falls although other data grows.
func evictFor(tx core.Tx, cmd *logv1.Enqueue) *logv1.Refusal {
	size, newest := int64(cmd.SizeVT()), tx.Clock()-freshResult
	if cmd.GetAtLimit() {
		newest = tx.Clock() + 1
	}
	type doneJob struct {
		queue string
		*job
	}
	var oldest []doneJob
	var freed int64
	prefix := keys.Prefix(tx.Namespace(), keys.JobDone)
	tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		entry := core.ReadTimer(key) // it has the columns of a timer, but no kind
		if entry.Due > newest {
			return false
		}
		queue, id := readJobColumns(entry.Columns)
		j := mustJob(tx, queue, id)
		oldest, freed = append(oldest, doneJob{queue, j}), freed+j.rec.BodyBytes+int64(len(queue)+j.rec.SizeVT())
		// Counting jobs too lowers their number if results are much larger than bodies.
		return len(oldest) < int(cmd.GetEvict()) && (freed < 2*size || len(oldest) < 2)
	})
	if cmd.GetAtLimit() && freed <= size {
		return &logv1.Refusal{Reason: logv1.Reason_REASON_NO_SPACE}
	}
	for _, done := range oldest {
		q := open(tx, done.queue)
		q.cancel(done.job, "")
		q.close()
	}
	return nil
}

// evictOwn removes the done job with the lowest ID from a full queue, and reports whether there was one.
func (q *openQueue) evictOwn() bool {
	if q.rec.Done == 0 || !core.Since(q.tx, core.Format16) || core.Since(q.tx, core.Format17) {
		return false
	}
	q.cancel(q.first(statePrefix(q.tx, q.name, logv1.JobState_JOB_STATE_DONE)), "")
	return true
}

// resultDropped is the stored reason of an ack whose result a leader of 0.6.0 has removed.
const resultDropped = "the result was dropped at a limit"

// droppedResult reports whether the job's ack had a result that was not stored.
func (j *job) droppedResult() bool {
	n := len(j.rec.History)
	return n > 0 && j.rec.History[n-1].Outcome == attemptAcked && j.rec.History[n-1].Reason == resultDropped
}

// skipEachQueue raises the IDs of every queue, for a restore before format 16.
func skipEachQueue(tx core.Tx, cmd *logv1.Refound) {
	queues := make(map[string]*storagev1.QueueRecord)
	var names []string
	core.ScanNames(tx, keys.Queue, "", "", func(name string, key, value []byte) bool {
		rec := &storagev1.QueueRecord{}
		core.Decode(key, value, rec)
		queues[name], names = rec, append(names, name)
		return true
	})
	for _, name := range names {
		if rec := queues[name]; rec.GetLastJobId() != 0 {
			skipTo(rec, core.Raised(cmd, rec.GetLastJobId()))
			core.Save(tx, queueKey(tx, name), rec)
		}
	}
}
