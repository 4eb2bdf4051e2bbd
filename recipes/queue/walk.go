package queue

import (
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// allStates selects every job for a walk.
const allStates = logv1.JobState_JOB_STATE_UNSPECIFIED

// walk is one step of a bulk operation. It visits the jobs that existed at the first step. The
// cursor only moves forward, so the operation ends whatever producers and workers do meanwhile,
// and no step has to skip what an earlier step deleted.
type walk struct {
	q      *openQueue
	cursor *logv1.JobCursor
	first  bool // whether this is the first step
	// What this step may still visit.
	jobs  int
	bytes int64
}

// position is an entry of an index. Only the ready index has priorities.
type position struct {
	id       uint64
	priority int32
	skip     bool // the job is not part of the operation
}

// openWalk begins a step that visits up to limit jobs. Only the first step requires the queue to
// exist: another administrator may delete it later.
func openWalk(tx core.Tx, queue string, cursor *logv1.JobCursor, limit int) (*walk, *logv1.Refusal) {
	w := &walk{q: open(tx, queue), cursor: cursor.CloneVT(), first: cursor == nil, jobs: limit, bytes: maxBytesPerCall}
	if w.first {
		if tx.Get(queueKey(tx, queue)) == nil {
			return nil, noQueue(queue)
		}
		w.cursor = &logv1.JobCursor{LastJobId: w.q.rec.LastJobId, StartedMs: int64(tx.Clock())}
	}
	return w, nil
}

// run visits the next jobs in a state. It returns the cursor for the next step, or nil at the end.
//
// Of all states, the blocked jobs come first. Otherwise removing the first job of a group would
// hand the second job to a worker.
func (w *walk) run(state logv1.JobState, visit func(*job)) *logv1.JobCursor {
	if state == allStates && !w.cursor.SecondPass {
		if !w.pass(logv1.JobState_JOB_STATE_BLOCKED, visit) {
			return w.cursor
		}
		w.cursor.SecondPass, w.cursor.AfterJobId = true, 0
	}
	if !w.pass(state, visit) {
		return w.cursor
	}
	return nil
}

// pass visits the next jobs of one index, and reports whether it reached the end.
func (w *walk) pass(state logv1.JobState, visit func(*job)) bool {
	for _, p := range w.ahead(state) {
		if w.jobs == 0 || w.bytes <= 0 {
			return false
		}
		w.jobs--
		w.cursor.AfterJobId, w.cursor.AfterPriority = p.id, p.priority
		if !p.skip {
			j := mustJob(w.q.tx, w.q.name, p.id)
			w.bytes -= j.rec.BodyBytes + int64(j.rec.SizeVT())
			visit(j)
		}
	}
	return true
}

// ahead returns the positions after the cursor: one more than the step may visit, if there are
// as many.
func (w *walk) ahead(state logv1.JobState) []position {
	tx, queue := w.q.tx, w.q.name
	if state == logv1.JobState_JOB_STATE_READY {
		return w.readyAhead()
	}
	var found []position
	if state != allStates {
		for _, id := range jobsInState(tx, queue, state, w.cursor.AfterJobId, w.jobs+1) {
			if id <= w.cursor.LastJobId {
				found = append(found, position{id: id})
			}
		}
		return found
	}
	prefix := keys.Name(keys.Prefix(tx.Namespace(), keys.Job), queue)
	from := keys.After(keys.U64(prefix[:len(prefix):len(prefix)], w.cursor.AfterJobId))
	tx.Scan(from, keys.After(prefix), func(key, _ []byte) bool {
		id := core.ColumnU64(key[len(prefix):])
		if id > w.cursor.LastJobId {
			return false
		}
		found = append(found, position{id: id})
		return len(found) <= w.jobs
	})
	return found
}

// readyAhead is ahead for the ready indexes.
func (w *walk) readyAhead() []position {
	tx, queue := w.q.tx, w.q.name
	var found []position
	for after := (readyEntry{id: w.cursor.AfterJobId, priority: w.cursor.AfterPriority}); len(found) <= w.jobs; {
		next := readyAfter(tx, queue, after, 1)
		if len(next) == 0 {
			break
		}
		p := position{id: next[0].id, priority: next[0].priority}
		switch {
		case p.id > w.cursor.LastJobId: // and so are all further jobs of this priority
			p.id, p.skip = math.MaxUint64, true
		case !w.first && next[0].since >= w.cursor.StartedMs && mustJob(tx, queue, p.id).rec.Group != "":
			p.skip = true // it was blocked until an earlier step removed the job before it
		}
		found = append(found, p)
		after.id, after.priority = p.id, p.priority
	}
	return found
}
