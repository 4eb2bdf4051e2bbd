package queue

import (
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A worker whose handlers are faster than a commit claims jobs ahead, for which it has no free handler yet.
// Those claims are unconfirmed, so their jobs keep their attempts if the worker dies (guarantee Q27).

// maxAheadBytes limits the bodies that one claim grants ahead.
const maxAheadBytes = 256 << 10

// allowsAhead reports whether jobs may wait in workers. They must not count against a limit, or start during a pause.
func (q *openQueue) allowsAhead() bool {
	policy := q.rec.GetPolicy()
	return core.Since(q.tx, core.Format17) && policy.GetMaxRunning() == 0 && policy.GetRate() == nil && !paused(q.tx, &q.rec) && !q.rec.AwaitsSpace
}

// claimAhead adds up to n jobs to a claim. It stops at the first job that must not wait in a worker, so that
// no later job passes it.
func (q *openQueue) claimAhead(jobs []*job, worker *storagev1.QueueWaiterRecord, n int32) []*job {
	for bytes := int64(0); n > 0; n-- {
		j := q.next()
		if j == nil || !q.mayWaitInWorker(j) {
			break
		}
		if bytes += j.rec.BodyBytes; bytes > maxAheadBytes {
			break
		}
		q.grant(j, worker, true)
		jobs = append(jobs, j)
	}
	return jobs
}

// mayWaitInWorker reports whether a ready job can be claimed ahead. A job with a history may be slow or crash
// its worker, and each return adds to that history. One return is allowed, because one slow job causes many.
// A lane has its own limit and pause.
func (q *openQueue) mayWaitInWorker(j *job) bool {
	history := j.rec.History
	unused := len(history) == 0 || len(history) == 1 && history[0].Outcome == attemptReturned
	return unused && j.rec.Attempt == 0 && j.rec.MaxAttempts > 1 && j.rec.Lane == "" && q.mayStartUnconfirmed(j)
}
