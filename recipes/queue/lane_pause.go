package queue

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// maxPausedLanes bounds the work of deleting a queue.
const maxPausedLanes = 1000

// pauseLane stops the claims of a lane, which need not have a job.
func pauseLane(tx core.Tx, queue, lane string) (*logv1.PauseQueueResult, *logv1.Refusal) {
	if tx.Get(queueKey(tx, queue)) == nil {
		return nil, noQueue(queue)
	}
	q := open(tx, queue)
	if q.rec.PausedLanes >= maxPausedLanes && !q.lanePaused(lane) {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "queue %q has %d paused lanes; resume some, or pause the queue", queue, maxPausedLanes)
	}
	if q.setLanePause(lane, true) {
		tx.NextRevision()
		q.close()
	}
	return &logv1.PauseQueueResult{}, nil
}

func (q *openQueue) lanePaused(name string) bool {
	var lane storagev1.LaneRecord
	return core.Load(q.tx, laneKey(q.tx, q.name, name), &lane) && lane.Paused
}

// setLanePause pauses or resumes a lane, and reports whether that is a change.
func (q *openQueue) setLanePause(name string, pause bool) bool {
	if q.lanePaused(name) == pause {
		return false
	}
	lane, known := q.takeLane(name)
	if lane.Paused = pause; !known {
		lane.Turn = q.nextTurn()
	}
	q.saveLane(name, lane)
	if !pause {
		q.resetStall()
	}
	return true
}

// resumeLanes resumes the lanes of a queue whose jobs have been deleted. Only jobs that were enqueued during
// the deletion can have other lanes. If they have very many, the queue remains and some pauses with it.
func (q *openQueue) resumeLanes() {
	if q.rec.PausedLanes == 0 {
		return
	}
	var names []string
	prefix := keys.Name(keys.Prefix(q.tx.Namespace(), keys.Lane), q.name)
	q.tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		names = append(names, string(key[len(prefix):len(key)-1]))
		return len(names) < 2*maxPausedLanes
	})
	for _, name := range names {
		q.setLanePause(name, false)
	}
}
