package test

import (
	"cmp"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// simQueue is an obvious implementation of a queue: a list of jobs that every operation
// searches. The random test compares the rules with it.
type simQueue struct {
	clock    int64
	revision int64
	jobs     []*simJob // by id; jobs that are gone too
	heads    map[string]uint64
	waiters  []*simWaiter

	acked, nacked, expired int64
}

type simJob struct {
	id          uint64
	state       logv1.JobState // UNSPECIFIED: gone
	due         int64
	priority    int32
	group       string
	anyOrder    bool
	dedup       string
	attempt     int32
	maxAttempts int32
	backoff     int64
	retain      int64
	receipt     int64
	lease       int64
	ended       int  // attempts that ended
	losses      int  // of those, the last ones that expired
	isolated    bool // it was claimed as a suspect
}

type simWaiter struct {
	ticket, lease, due int64
	max                int
}

// The states, short enough to read.
const (
	gone    = logv1.JobState_JOB_STATE_UNSPECIFIED
	ready   = logv1.JobState_JOB_STATE_READY
	delayed = logv1.JobState_JOB_STATE_DELAYED
	claimed = logv1.JobState_JOB_STATE_CLAIMED
	dead    = logv1.JobState_JOB_STATE_DEAD
	done    = logv1.JobState_JOB_STATE_DONE
	blocked = logv1.JobState_JOB_STATE_BLOCKED
)

const simClaimMS = 1000

// in returns the jobs in a state, by ID.
func (q *simQueue) in(state logv1.JobState) []*simJob {
	var found []*simJob
	for _, j := range q.jobs {
		if j.state == state {
			found = append(found, j)
		}
	}
	return found
}

// line returns the ready jobs in the order of claims.
func (q *simQueue) line() []*simJob {
	return slices.SortedStableFunc(slices.Values(q.in(ready)), func(a, b *simJob) int {
		return cmp.Compare(b.priority, a.priority)
	})
}

// enqueue returns the new job or, for a duplicate, the unfinished jobs that have its deduplication ID.
func (q *simQueue) enqueue(j *simJob, delay int64) (ids []uint64, duplicate bool) {
	for _, other := range q.jobs {
		if j.dedup != "" && other.dedup == j.dedup && other.state != gone && other.state != done && other.state != dead {
			ids = append(ids, other.id)
		}
	}
	if len(ids) > 0 {
		return ids, true
	}
	q.revision++
	j.id = uint64(len(q.jobs) + 1)
	q.jobs = append(q.jobs, j)
	q.lineUp(j, q.clock+delay)
	q.serve()
	return []uint64{j.id}, false
}

func (q *simQueue) lineUp(j *simJob, due int64) {
	j.receipt, j.lease, j.due, j.state = 0, 0, due, blocked
	if j.group != "" && !j.anyOrder && q.heads[j.group] == 0 {
		q.heads[j.group] = j.id
	}
	if q.inLine(j) {
		return
	}
	j.state = ready
	if due > q.clock {
		j.state = delayed
	}
	q.takeTurns(j.group)
}

// inLine reports whether a job keeps its order and has another one before it.
func (q *simQueue) inLine(j *simJob) bool {
	return j.group != "" && !j.anyOrder && q.heads[j.group] != j.id
}

// takeTurns makes one job of a group ready, and blocks the others that could be.
func (q *simQueue) takeTurns(group string) {
	if group == "" {
		return
	}
	var able []*simJob
	running := false
	for _, j := range q.jobs {
		if j.group == group {
			running = running || j.state == claimed
			if j.state == ready || j.state == blocked && !q.inLine(j) {
				able = append(able, j)
			}
		}
	}
	slices.SortStableFunc(able, func(a, b *simJob) int { return cmp.Compare(b.priority, a.priority) })
	for i, j := range able {
		j.state = blocked
		if i == 0 && !running {
			j.state = ready
		}
	}
}

// behind returns the job that a blocked one waits for.
func (q *simQueue) behind(blocked *simJob) uint64 {
	if q.inLine(blocked) {
		return q.heads[blocked.group]
	}
	for _, j := range q.jobs {
		if j.group == blocked.group && (j.state == ready || j.state == claimed) {
			return j.id
		}
	}
	return 0
}

// release lets the group of a job continue without it.
func (q *simQueue) release(j *simJob) {
	j.receipt, j.lease = 0, 0
	if j.group != "" && q.heads[j.group] == j.id {
		q.heads[j.group] = 0
		for _, next := range q.in(blocked) {
			if next.group == j.group && !next.anyOrder {
				q.lineUp(next, next.due)
				break
			}
		}
	}
	q.takeTurns(j.group)
}

func (q *simQueue) claim(lease int64, most int, waitMS int64) (taken []*simJob, ticket int64) {
	if len(q.line()) == 0 && waitMS == 0 {
		return nil, 0
	}
	q.revision++
	if taken = q.take(lease, most, false); len(taken) > 0 || waitMS == 0 {
		return taken, 0
	}
	w := &simWaiter{ticket: q.revision, lease: lease, max: most}
	if waitMS > 0 {
		w.due = q.clock + waitMS
	}
	q.waiters = append(q.waiters, w)
	return nil, w.ticket
}

// take claims jobs for a session. If other workers wait, it leaves them a suspect that the session cannot take.
func (q *simQueue) take(lease int64, most int, othersWait bool) (taken []*simJob) {
	for len(taken) < most && len(q.line()) > 0 {
		switch j := q.line()[0]; {
		case !q.excluded(j, lease):
			j.state, j.lease, j.receipt, j.due, j.isolated = claimed, lease, q.revision, q.clock+simClaimMS, j.suspect()
			j.attempt++
			taken = append(taken, j)
		case othersWait:
			return taken
		default:
			q.postpone(j)
		}
	}
	return taken
}

func (q *simQueue) serve() {
	for len(q.waiters) > 0 && len(q.line()) > 0 {
		j := q.line()[0]
		i := slices.IndexFunc(q.waiters, func(w *simWaiter) bool { return !q.excluded(j, w.lease) })
		if i < 0 {
			q.postpone(j)
			continue
		}
		w := q.waiters[i]
		q.waiters = slices.Delete(q.waiters, i, i+1)
		q.take(w.lease, w.max, len(q.waiters) > 0)
	}
}

// suspect is the definition of Q24.
func (j *simJob) suspect() bool {
	return j.losses >= 2 || j.losses == 1 && j.attempt+1 >= j.maxAttempts
}

// excluded reports whether a job is a suspect, and a session has one already.
func (q *simQueue) excluded(j *simJob, lease int64) bool {
	return j.suspect() && slices.ContainsFunc(q.in(claimed), func(other *simJob) bool { return other.lease == lease && other.isolated })
}

func (q *simQueue) postpone(j *simJob) { q.lineUp(j, q.clock+500+int64(j.id*61%1000)) }

func (q *simQueue) ack(j *simJob) {
	q.revision++
	q.acked++
	j.ended++
	j.state, j.due = gone, 0
	if j.retain > 0 {
		j.state, j.due = done, q.clock+j.retain
	}
	q.release(j)
	q.serve()
}

// fail ends an attempt. A delay below 0 means the back-off.
func (q *simQueue) fail(j *simJob, delay int64) {
	j.ended, j.losses = j.ended+1, 0
	if j.attempt >= j.maxAttempts {
		j.state, j.due = dead, 0
		q.release(j)
		return
	}
	if delay < 0 {
		delay = min(j.backoff<<(j.attempt-1), 60_000)
	}
	q.lineUp(j, q.clock+delay)
}

func (q *simQueue) nack(j *simJob, delay int64) {
	q.revision++
	q.nacked++
	q.fail(j, delay)
	q.serve()
}

func (q *simQueue) bury(j *simJob) {
	q.revision++
	j.ended, j.losses = j.ended+1, 0
	j.state, j.due = dead, 0
	q.release(j)
	q.serve()
}

func (q *simQueue) cancel(jobs ...*simJob) {
	if len(jobs) == 0 {
		return
	}
	q.revision++
	for _, j := range jobs {
		j.state = gone
		q.release(j)
	}
	q.serve()
}

func (q *simQueue) kick(jobs []*simJob) {
	if len(jobs) == 0 {
		return
	}
	q.revision++
	for _, j := range jobs {
		if j.state == dead {
			j.attempt = 0
		}
		q.lineUp(j, 0)
	}
	q.serve()
}

// lose ends a session: its waits first, then its claims.
func (q *simQueue) lose(lease int64) {
	q.waiters = slices.DeleteFunc(q.waiters, func(w *simWaiter) bool { return w.lease == lease })
	for i, j := range slices.DeleteFunc(q.in(claimed), func(j *simJob) bool { return j.lease != lease }) {
		if i == 0 {
			q.revision++
		}
		q.fail(j, 0)
		q.serve()
	}
}

// giveBack cancels a grant.
func (q *simQueue) giveBack(receipt int64, lease int64) int {
	var returned int
	for _, j := range q.in(claimed) {
		if j.receipt == receipt && j.lease == lease {
			if returned++; returned == 1 {
				q.revision++
			}
			j.attempt--
			q.lineUp(j, 0)
		}
	}
	q.serve()
	return returned
}

// pass advances the clock and fires the due timers in order.
func (q *simQueue) pass(ms int64) {
	q.clock += ms
	before := q.revision
	// All changes of one command have the same revision.
	changed := func() { q.revision = before + 1 }
	type timer struct {
		due  int64
		kind int // claims before delays before waits before retention, as on disk
		id   int64
		fire func()
	}
	var timers []timer
	for _, j := range q.jobs {
		state, due := j.state, j.due
		still := func() bool { return j.state == state && j.due == due }
		switch {
		case due > q.clock:
		case state == claimed:
			timers = append(timers, timer{due, 4, int64(j.id), func() {
				if still() {
					changed()
					q.expired++
					losses := j.losses + 1
					q.fail(j, -1)
					j.losses = losses
					q.serve()
				}
			}})
		case state == delayed:
			timers = append(timers, timer{due, 5, int64(j.id), func() {
				if still() {
					changed()
					q.lineUp(j, 0)
					q.serve()
				}
			}})
		case state == done:
			timers = append(timers, timer{due, 7, int64(j.id), func() {
				changed()
				j.state = gone
			}})
		}
	}
	for _, w := range q.waiters {
		if w.due != 0 && w.due <= q.clock {
			timers = append(timers, timer{w.due, 6, w.ticket, func() {
				q.waiters = slices.DeleteFunc(q.waiters, func(other *simWaiter) bool { return other == w })
			}})
		}
	}
	slices.SortFunc(timers, func(a, b timer) int {
		return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id))
	})
	for _, t := range timers {
		t.fire()
	}
}
