package queue

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// One job of a group at a time has the group's turn: it is ready or claimed (promise Q4).
// The others are delayed or blocked, so a claim never meets them.
//
// The jobs that keep their order form a FIFO list, by ID. Only its head can get the turn,
// and it stays the head while it is delayed. A job of any order is in no list. A free turn
// goes to the highest priority of those that can get it and are not delayed, then to the
// lowest ID. Until the job is claimed, a better job takes the turn over.
//
//	JobGroupHead  the head of the list
//	JobGroup      the list behind the head
//	JobGroupTurn  the job of any order that has the turn; if there is none, the head of
//	              the list has it, unless it is delayed
//	JobGroupNext  those that can get the turn next

// schedule makes a job ready, delayed until due, or blocked by another job of its group.
func (q *openQueue) schedule(j *job, due core.Clock) {
	if j.rec.Group != "" {
		if !q.headsGroup(j) {
			q.setState(j, logv1.JobState_JOB_STATE_BLOCKED, due)
			return
		}
		rival := q.passTurn(j)
		if rival != nil && due <= q.tx.Clock() {
			if rival.rec.State == logv1.JobState_JOB_STATE_CLAIMED || rival.precedes(j) {
				q.setState(j, logv1.JobState_JOB_STATE_BLOCKED, 0)
				return
			}
			q.clearState(rival)
			q.setState(rival, logv1.JobState_JOB_STATE_BLOCKED, 0)
		}
	}
	if due > q.tx.Clock() {
		q.setState(j, logv1.JobState_JOB_STATE_DELAYED, due)
		return
	}
	q.setState(j, logv1.JobState_JOB_STATE_READY, 0)
}

// headsGroup reports whether no job has to be finished before j. If the list of j's group
// has no head, j becomes it.
func (q *openQueue) headsGroup(j *job) bool {
	if j.rec.AnyOrder {
		return true
	}
	if head := groupHead(q.tx, q.name, j.rec.Group); head != 0 {
		return head == j.id
	}
	q.tx.Set(groupHeadKey(q.tx, q.name, j.rec.Group), keys.U64(nil, j.id))
	return true
}

// advanceGroup lets a group continue without j, which is finished or dead.
func (q *openQueue) advanceGroup(j *job) {
	if j.rec.Group == "" {
		return
	}
	if groupHead(q.tx, q.name, j.rec.Group) == j.id {
		q.tx.Delete(groupHeadKey(q.tx, q.name, j.rec.Group))
		if next := q.first(groupPrefix(q.tx, q.name, j.rec.Group)); next != nil {
			due := core.Clock(next.rec.DueMs)
			q.clearState(next)
			q.schedule(next, due)
			return
		}
	}
	q.passTurn(j)
}

// passTurn gives the turn of j's group to the next job, unless a job other than j has the turn.
// It returns the job that has the turn then, nil if nobody wants it.
func (q *openQueue) passTurn(j *job) *job {
	if turn := groupTurn(q.tx, q.name, j.rec.Group); turn != 0 {
		return mustJob(q.tx, q.name, turn)
	}
	if head := groupHead(q.tx, q.name, j.rec.Group); head != 0 && head != j.id {
		if first := mustJob(q.tx, q.name, head); hasTurn(first.rec.State) {
			return first
		}
	}
	next := q.first(groupNextPrefix(q.tx, q.name, j.rec.Group))
	if next != nil {
		q.clearState(next)
		q.setState(next, logv1.JobState_JOB_STATE_READY, 0)
	}
	return next
}

// hasTurn reports whether a job in a state has the turn of its group.
func hasTurn(state logv1.JobState) bool {
	return state == logv1.JobState_JOB_STATE_READY || state == logv1.JobState_JOB_STATE_CLAIMED
}

// precedes reports whether j is claimed before other if both are ready.
func (j *job) precedes(other *job) bool {
	if j.rec.Priority != other.rec.Priority {
		return j.rec.Priority > other.rec.Priority
	}
	return j.id < other.id
}

// first returns the first job of an index whose last column is the ID, nil if it is empty.
func (q *openQueue) first(prefix []byte) *job {
	var first *job
	q.tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		first = mustJob(q.tx, q.name, core.ColumnU64(key[len(key)-8:]))
		return false
	})
	return first
}

// behind returns the job of its group that a blocked job waits for.
func (j *job) behind(r core.Reader, queue string) uint64 {
	head := groupHead(r, queue, j.rec.Group)
	if turn := groupTurn(r, queue, j.rec.Group); turn != 0 && (j.rec.AnyOrder || head == j.id) {
		return turn
	}
	return head
}

// blockedKey returns the index entry of a blocked job.
func (q *openQueue) blockedKey(j *job) []byte {
	if j.rec.AnyOrder || groupHead(q.tx, q.name, j.rec.Group) == j.id {
		return ranked(groupNextPrefix(q.tx, q.name, j.rec.Group), j.rec.Priority, j.id)
	}
	return keys.U64(groupPrefix(q.tx, q.name, j.rec.Group), j.id)
}

// groupHead returns the head of a group's list, 0 if there is none.
func groupHead(r core.Reader, queue, group string) uint64 {
	return jobAt(r, groupHeadKey(r, queue, group))
}

// groupTurn returns the job of any order that has the turn of a group, 0 if there is none.
func groupTurn(r core.Reader, queue, group string) uint64 {
	return jobAt(r, groupTurnKey(r, queue, group))
}

// jobAt returns the ID in a record, 0 if there is no record.
func jobAt(r core.Reader, key []byte) uint64 {
	if value := r.Get(key); value != nil {
		return core.ColumnU64(value)
	}
	return 0
}

func groupHeadKey(r core.Reader, queue, group string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobGroupHead), queue), group)
}

func groupTurnKey(r core.Reader, queue, group string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobGroupTurn), queue), group)
}

func groupPrefix(r core.Reader, queue, group string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobGroup), queue), group)
}

func groupNextPrefix(r core.Reader, queue, group string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.JobGroupNext), queue), group)
}
