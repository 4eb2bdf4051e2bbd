package queue

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/conclavehq/conclave/internal/text/match"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The limits of the queries in this file.
const (
	maxExaminedJobs  = 10_000
	maxExaminedBytes = 16 << 20
	maxErrorGroups   = 100
	maxListedWorkers = 1000
)

// SearchJobs returns a page of the jobs in one state that match a filter.
func SearchJobs(r core.Reader, q *queryv1.SearchJobs) (*queryv1.SearchJobsResult, *logv1.Refusal) {
	queue := q.GetQueue()
	var rec storagev1.QueueRecord
	if !core.Load(r, queueKey(r, queue), &rec) {
		return nil, noQueue(queue)
	}
	text, limit := match.New(q.GetContains()), int(min(core.NewPage(q.GetLimit()).Left, maxJobsPerCall))
	examine := maxExaminedJobs
	if text.Empty() && q.Error == nil {
		examine = limit
	}
	var ids []uint64
	if after := q.GetAfter(); q.GetState() == logv1.JobState_JOB_STATE_READY {
		ids = readyJobs(r, &queryv1.PeekJobs{Queue: queue, AfterJobId: after.GetJobId(), AfterPriority: after.GetPriority()}, examine+1)
	} else if q.GetByCompletion() && q.GetState() == logv1.JobState_JOB_STATE_DONE && rec.Done == rec.OrderedDone {
		ids = completedJobs(r, queue, after.GetCompletion(), examine+1)
	} else {
		ids = newestJobs(r, queue, q.GetState(), min(cmp.Or(after.GetJobId(), math.MaxUint64), rec.LastJobId+1), examine+1)
	}
	result, last, read := &queryv1.SearchJobsResult{}, &job{}, 0
	for i, id := range ids {
		if i == examine || len(result.Jobs) == limit || read > maxExaminedBytes {
			result.Next = &queryv1.JobPosition{JobId: last.id, Priority: last.rec.Priority, Completion: last.rec.Completion}
			break
		}
		last = mustJob(r, queue, id)
		if read += last.rec.SizeVT(); q.Error != nil && last.lastError() != q.GetError() && match.Pattern(last.lastError()) != q.GetError() {
			continue
		}
		var body []byte
		found := text.InAny(strconv.FormatUint(id, 10), last.rec.DedupId, last.rec.Lane, last.rec.Group, last.lastError())
		if !found || q.GetBodyLimit() > 0 {
			body = r.Get(jobBodyKey(r, queue, id))
			read += len(body)
		}
		if found || text.In(body) {
			info := last.infoWithoutBody(r, queue)
			info.Body, info.Headers, info.Result = match.Preview(body, int(q.GetBodyLimit())), nil, nil
			info.History = info.History[max(0, len(info.History)-1):]
			result.Jobs = append(result.Jobs, info)
		}
	}
	return result, nil
}

// completedJobs returns the done jobs before a completion, or with 0 from the last one, the latest first.
func completedJobs(r core.Reader, queue string, before uint64, limit int) (ids []uint64) {
	r.Scan(completionKey(r, queue, before-1), completionKey(r, queue, 0), func(_, id []byte) bool {
		ids = append(ids, core.ColumnU64(id))
		return len(ids) < limit
	})
	return ids
}

// newestJobs returns the highest IDs below one in a state other than ready, in descending order. A
// scan only runs forward, so this scans ever lower ranges, and adapts their size to the IDs in them.
func newestJobs(r core.Reader, queue string, state logv1.JobState, below uint64, limit int) (ids []uint64) {
	for size := uint64(limit); below > 0 && len(ids) < limit; {
		from := below - min(size, below)
		found := jobsBetween(r, queue, state, from, below, 2*limit+1)
		if len(found) > 2*limit {
			size = min(size, below) / 2
			continue
		}
		slices.Reverse(found)
		ids, below, size = append(ids, found...), from, min(size, math.MaxUint64/2)*2
	}
	return ids[:min(len(ids), limit)]
}

// lastError returns the reason of the job's last attempt or, without one, its outcome.
func (j *job) lastError() string {
	last := j.lastAttempt()
	return cmp.Or(last.GetReason(), last.GetOutcome())
}

func (j *job) lastAttempt() *logv1.JobAttempt {
	if len(j.rec.History) == 0 {
		return nil
	}
	return j.rec.History[len(j.rec.History)-1]
}

// GroupDeadJobs counts the newest dead jobs by the pattern of their last error.
func GroupDeadJobs(r core.Reader, q *queryv1.GroupDeadJobs) (*queryv1.GroupDeadJobsResult, *logv1.Refusal) {
	var rec storagev1.QueueRecord
	if !core.Load(r, queueKey(r, q.GetQueue()), &rec) {
		return nil, noQueue(q.GetQueue())
	}
	result := &queryv1.GroupDeadJobsResult{Dead: rec.Dead, LastJobId: rec.LastJobId}
	limit := int(min(rec.Dead, int64(cmp.Or(q.GetLimit(), maxExaminedJobs)), maxExaminedJobs))
	groups, read := map[string]*queryv1.JobErrorGroup{}, 0
	for _, id := range newestJobs(r, q.GetQueue(), logv1.JobState_JOB_STATE_DEAD, rec.LastJobId+1, limit) {
		j := mustJob(r, q.GetQueue(), id)
		pattern := match.Pattern(j.lastError())
		group, died := groups[pattern], j.lastAttempt().GetEndedMs()
		if group == nil {
			group = &queryv1.JobErrorGroup{Error: j.lastError(), FirstMs: died}
			groups[pattern], result.Groups = group, append(result.Groups, group)
		} else if group.Error != j.lastError() {
			group.Error = pattern
		}
		group.Jobs, group.FirstMs, group.LastMs = group.Jobs+1, min(group.FirstMs, died), max(group.LastMs, died)
		result.Examined++
		if read += j.rec.SizeVT(); read > maxExaminedBytes {
			break
		}
	}
	slices.SortStableFunc(result.Groups, func(a, b *queryv1.JobErrorGroup) int { return cmp.Compare(b.Jobs, a.Jobs) })
	result.Groups = result.Groups[:min(len(result.Groups), maxErrorGroups)]
	return result, nil
}

// ListWorkers returns the sessions that have claimed a job of a queue, and then those that only wait.
func ListWorkers(r core.Reader, q *queryv1.ListWorkers) (*queryv1.ListWorkersResult, *logv1.Refusal) {
	if r.Get(queueKey(r, q.GetQueue())) == nil {
		return nil, noQueue(q.GetQueue())
	}
	result, workers := &queryv1.ListWorkersResult{}, map[int64]*queryv1.Worker{}
	worker := func(leaseID int64, card *logv1.Card) *queryv1.Worker {
		w := workers[leaseID]
		switch {
		case w != nil:
		case len(workers) == maxListedWorkers:
			w, result.Truncated = &queryv1.Worker{}, true
		default:
			w = &queryv1.Worker{LeaseId: leaseID, Card: card}
			workers[leaseID], result.Workers = w, append(result.Workers, w)
		}
		return w
	}
	for i, id := range jobsInState(r, q.GetQueue(), logv1.JobState_JOB_STATE_CLAIMED, 0, maxExaminedJobs+1) {
		if i == maxExaminedJobs {
			result.Truncated = true
			break
		}
		j := mustJob(r, q.GetQueue(), id)
		w := worker(j.rec.LeaseId, j.rec.Worker)
		if w.Claimed++; j.rec.Worker.GetSinceMs() < w.Card.GetSinceMs() {
			w.Card = j.rec.Worker
		}
	}
	waits := core.NewPage(maxExaminedJobs)
	claimWaiters.Scan(r, q.GetQueue(), func(p *core.Queued[*storagev1.QueueWaiterRecord]) bool {
		worker(p.Waiter.LeaseId, p.Waiter.Card).Waiting = true
		return waits.Reserve()
	})
	return result, nil
}
