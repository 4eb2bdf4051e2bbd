package queue

import "github.com/conclavehq/conclave/recipes/core"

// A result is stored at any limit (guarantee Q23). If the leader has no space for further results, the queue grants
// no more jobs. Only the leader knows when there is space again, so the queue's timer keeps firing, and the command
// that fires it has the answer. A queue without done jobs does not wait: its own backlog may be what uses the space.

// spaceCheckMS is the period of that timer.
const spaceCheckMS = 1_000

// spaceBackoff returns the shortest delay of a job that has failed at a limit, which may have rejected its handler: 5 s, and three
// times as long after each further attempt, up to an hour. The default attempts then outlast hours at a limit.
func (j *job) spaceBackoff() int64 {
	const first, longest = 5_000, 3_600_000
	wait := int64(first)
	for n := int32(1); n < j.rec.Attempt && wait < longest; n++ {
		wait *= 3
	}
	return min(wait, longest)
}

// makeSpace prepares the ack of a job at a limit. A job that is kept only for its result loses its body.
func (q *openQueue) makeSpace(j *job, result []byte, retained bool) {
	var freed int64
	if !retained {
		freed, j.rec.BodyBytes = j.rec.BodyBytes, 0
		q.tx.Set(jobBodyKey(q.tx, q.name, j.id), []byte{})
	}
	if !core.Since(q.tx, core.Format18) && int64(len(result)) > freed { // from then on, the leader decides
		q.rec.AwaitsSpace = true
	}
}

// keepAwaitingSpace handles a queue's timer while there is no space for results, if the queue waits for space.
// It takes no revision.
func keepAwaitingSpace(tx core.Tx, queue string) (handled bool) {
	q := open(tx, queue)
	if !q.rec.AwaitsSpace || q.rec.Done == 0 {
		return false
	}
	q.setTimer(core.Later(tx, spaceCheckMS))
	core.Save(tx, queueKey(tx, q.name), &q.rec)
	return true
}
