package queue

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetJob returns one job.
func GetJob(r core.Reader, query *queryv1.GetJob) (*queryv1.GetJobResult, *logv1.Refusal) {
	j, found := findJob(r, query.GetQueue(), selectJob(r, query.GetQueue(), query.GetJobId(), query.GetDedupId()))
	if !found && query.GetDedupId() != "" {
		return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no job with the deduplication ID %q", query.GetQueue(), query.GetDedupId())
	}
	if !found {
		return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no job %d", query.GetQueue(), query.GetJobId())
	}
	return &queryv1.GetJobResult{Job: j.info(r, query.GetQueue())}, nil
}

// PeekJobs returns the jobs in one state, ready ones by default.
func PeekJobs(r core.Reader, query *queryv1.PeekJobs) (*queryv1.PeekJobsResult, *logv1.Refusal) {
	if r.Get(queueKey(r, query.GetQueue())) == nil {
		return nil, noQueue(query.GetQueue())
	}
	limit := int(query.GetLimit())
	if limit <= 0 {
		limit = core.PageDefault
	}
	limit = min(limit, maxJobsPerCall)
	var ids []uint64
	switch query.GetState() {
	case logv1.JobState_JOB_STATE_UNSPECIFIED, logv1.JobState_JOB_STATE_READY:
		ids = readyJobs(r, query, limit+1)
	default:
		ids = jobsInState(r, query.GetQueue(), query.GetState(), query.GetAfterJobId(), limit+1)
	}

	result := &queryv1.PeekJobsResult{}
	var size int64
	for _, id := range ids {
		j := mustJob(r, query.GetQueue(), id)
		size += j.rec.BodyBytes + int64(len(j.rec.Result)+len(j.rec.Stack))
		if len(result.Jobs) == limit || len(result.Jobs) > 0 && size > maxBytesPerCall {
			result.More = true
			break
		}
		result.Jobs = append(result.Jobs, j.info(r, query.GetQueue()))
	}
	return result, nil
}

// readyJobs returns ready jobs after the query's cursor, by priority, then ID.
func readyJobs(r core.Reader, query *queryv1.PeekJobs, limit int) (ids []uint64) {
	after := readyEntry{id: query.GetAfterJobId(), priority: query.GetAfterPriority()}
	if j, found := findJob(r, query.GetQueue(), after.id); found {
		after.priority = j.rec.Priority
	}
	for _, entry := range readyAfter(r, query.GetQueue(), after, limit) {
		ids = append(ids, entry.id)
	}
	return ids
}

// info returns a job for display.
func (j *job) info(r core.Reader, queue string) *queryv1.JobInfo {
	info := j.infoWithoutBody(r, queue)
	info.Body, info.Stack = r.Get(jobBodyKey(r, queue, j.id)), j.rec.Stack
	return info
}

func (j *job) infoWithoutBody(r core.Reader, queue string) *queryv1.JobInfo {
	info := &queryv1.JobInfo{
		JobId:       j.id,
		State:       j.rec.State,
		BodySize:    j.rec.BodyBytes,
		Priority:    j.rec.Priority,
		Group:       j.rec.Group,
		AnyOrder:    j.rec.AnyOrder,
		DedupId:     j.rec.DedupId,
		Attempt:     j.rec.Attempt,
		MaxAttempts: j.rec.MaxAttempts,
		EnqueuedMs:  j.rec.EnqueuedMs,
		Receipt:     j.rec.Receipt,
		LeaseId:     j.rec.LeaseId,
		Worker:      j.rec.Worker,
		Note:        j.rec.Note,
		History:     j.rec.History,
		Result:      j.rec.Result,
		Headers:     j.rec.Headers,
		RetainMs:    j.rec.RetainMs,
		Lane:        j.rec.Lane,
		TimeoutMs:   j.rec.TimeoutMs,
		TimeoutInMs: j.timeLeft(r),
		KeySuffix:   j.rec.KeySuffix,
		Suspect:     (j.rec.State == logv1.JobState_JOB_STATE_READY || j.rec.State == logv1.JobState_JOB_STATE_DELAYED) && j.keepsLosingWorkers(),
	}
	if j.rec.BackoffMs != defaultBackoffMS || j.rec.MaxBackoffMs != defaultMaxBackoff {
		info.BackoffMs, info.MaxBackoffMs = j.rec.BackoffMs, j.rec.MaxBackoffMs
	}
	switch j.rec.State {
	case logv1.JobState_JOB_STATE_DELAYED, logv1.JobState_JOB_STATE_CLAIMED:
		info.DueInMs = max(j.rec.DueMs-int64(r.Clock()), 0)
	case logv1.JobState_JOB_STATE_BLOCKED:
		info.Behind = j.behind(r, queue)
		info.BlockedDelayMs = max(j.rec.DueMs-int64(r.Clock()), 0)
	}
	return info
}

// GetQueue returns the counters of one queue.
func GetQueue(r core.Reader, query *queryv1.GetQueue) (*queryv1.GetQueueResult, *logv1.Refusal) {
	var rec storagev1.QueueRecord
	if !core.Load(r, queueKey(r, query.GetQueue()), &rec) {
		return nil, noQueue(query.GetQueue())
	}
	return &queryv1.GetQueueResult{Stats: queueStats(r, query.GetQueue(), &rec)}, nil
}

func noQueue(queue string) *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_QUEUE_NOT_FOUND, "there is no queue %q", queue)
}

// ListQueues returns the counters of all queues or of those in use, by name.
func ListQueues(r core.Reader, query *queryv1.ListQueues) (*queryv1.ListQueuesResult, *logv1.Refusal) {
	page := core.NewPage(query.GetLimit())
	result := &queryv1.ListQueuesResult{}
	add := func(name string, key, value []byte) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		var rec storagev1.QueueRecord
		core.Decode(key, value, &rec)
		result.Queues = append(result.Queues, queueStats(r, name, &rec))
		return true
	}
	if query.GetInUse() {
		for _, name := range queuesInUse(r, query, int(page.Left)+1) {
			add(name, queueKey(r, name), r.Get(queueKey(r, name)))
		}
	} else {
		core.ListNames(r, keys.Queue, query.GetPrefix(), query.GetAfter(), query.GetVisible(), add)
	}
	if query.GetCountWorkers() {
		countWorkers(r, result.Queues)
	}
	return result, nil
}

// queuesInUse returns the first queues with jobs and the first with waiting workers, by name. It seeks
// from one queue to the next, so it reads neither drained queues nor backlogs.
func queuesInUse(r core.Reader, query *queryv1.ListQueues, limit int) (names []string) {
	for _, table := range []keys.Table{keys.Job, keys.QueueWaiter} {
		after := query.GetAfter()
		for n, found := 0, true; found && n < limit; n++ {
			found = false
			core.ListNames(r, table, query.GetPrefix(), after, query.GetVisible(), func(name string, _, _ []byte) bool {
				names, after, found = append(names, name), name, true
				return false
			})
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// countWorkers counts the sessions that wait for a job of each queue, or have claimed one.
func countWorkers(r core.Reader, queues []*queryv1.QueueStats) {
	type counter struct {
		*queryv1.QueueStats
		last int64 // the lease that was counted last; a lease's owned items are adjacent
	}
	busy := make(map[string]*counter)
	for _, q := range queues {
		if q.Claimed+q.WaitingWorkers > 0 {
			busy[q.Queue] = &counter{QueueStats: q}
		}
	}
	if len(busy) == 0 {
		return
	}
	prefix := keys.Prefix(r.Namespace(), keys.LeaseOwns)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		leaseID, entry, _ := keys.ReadI64(key[len(prefix):])
		if kind := core.OwnedKind(entry[0]); kind == ownedClaim || kind == ownedClaimSet || kind == ownedQueueWait {
			if c := busy[core.ReadOwnedItem(r, entry).Name]; c != nil && c.last != leaseID {
				c.Workers, c.last = c.Workers+1, leaseID
			}
		}
		return true
	})
}

func queueStats(r core.Reader, queue string, rec *storagev1.QueueRecord) *queryv1.QueueStats {
	stats := &queryv1.QueueStats{
		Queue:          queue,
		Ready:          rec.GetReady(),
		Delayed:        rec.GetDelayed(),
		Claimed:        rec.GetClaimed(),
		Dead:           rec.GetDead(),
		Done:           rec.GetDone(),
		Blocked:        rec.GetBlocked(),
		WaitingWorkers: rec.GetWaiting(),
		EnqueuedTotal:  rec.GetEnqueuedTotal(),
		AckedTotal:     rec.GetAckedTotal(),
		NackedTotal:    rec.GetNackedTotal(),
		ExpiredTotal:   rec.GetExpiredTotal(),
		LastJobId:      rec.GetLastJobId(),
		Policy:         rec.GetPolicy(),
		PausedLanes:    rec.GetPausedLanes(),
	}
	if rec.Ready > rec.LanedReady {
		stats.OldestReadyMs = oldestReady(r, keys.JobReady, queue)
	}
	if rec.LanedReady > 0 {
		stats.OldestReadyMs = max(stats.OldestReadyMs, oldestReady(r, keys.LanedReady, queue))
	}
	if paused(r, rec) {
		stats.Pause, stats.ResumesInMs = rec.Pause, max(rec.Pause.UntilMs-int64(r.Clock()), 0)
	}
	if rec.Ready > 0 {
		_, stats.HeldBy = claimable(r, queue, rec)
	}
	stats.StalledMs = stalled(r, rec, stats)
	return stats
}

// stalled returns for how long jobs have waited for claimed ones without any new claim, or nil if none do.
func stalled(r core.Reader, rec *storagev1.QueueRecord, stats *queryv1.QueueStats) *int64 {
	if rec.Claimed == 0 || rec.Ready+rec.Blocked == rec.PausedReady || rec.StallFromMs == 0 || stats.Pause != nil || stats.HeldBy == queryv1.HeldBy_HELD_BY_RATE || rec.AwaitsSpace {
		return nil
	}
	ms := int64(r.Clock()) - max(rec.StallFromMs, rec.GetPause().GetUntilMs()) // the pause's timer may not have fired
	if rec.Blocked == 0 {
		ms = min(ms, stats.OldestReadyMs)
	}
	return &ms
}
