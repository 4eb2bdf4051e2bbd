package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// In 0.6.0, retained done jobs gave way to new jobs. This file applies its entries. The table JobDone has the
// jobs that were retained in format 16, in the order of their acks.

// freshResult is how long a done job stays below a limit, so that its producer can read the result.
const freshResult Clock = 10_000

func (j *job) doneKey(r Reader, queue string) []byte {
	return append(keys.I64(keys.Prefix(r.Namespace(), keys.JobDone), j.rec.DoneMs), jobColumns(queue, j.id)...)
}

// evictFor removes the oldest done jobs of the namespace, as far as the leader has asked for that.
// It frees twice as much as the new job takes, so that the size falls although other data grows.
func evictFor(tx Tx, cmd *logv1.Enqueue) *logv1.Refusal {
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
		entry := readTimer(key) // it has the columns of a timer, but no kind
		if entry.due > newest {
			return false
		}
		queue, id := timerJob(entry.columns)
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
	if q.rec.Done == 0 || !since(q.tx, format16) || since(q.tx, format17) {
		return false
	}
	q.cancel(q.first(statePrefix(q.tx, q.name, logv1.JobState_JOB_STATE_DONE)), "")
	return true
}
