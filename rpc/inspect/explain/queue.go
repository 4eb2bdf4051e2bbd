package explain

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// examinedClaims is how many claimed jobs are searched for the one that has run the longest.
const examinedClaims = 1000

func queueRef(name string) *conclavev1.ResourceRef {
	return translate.ResourceRef(logv1.Thing_THING_QUEUE, name)
}

func (e *Explainer) getQueue(name string) *queryv1.QueueStats {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: name}}},
		logv1.Reason_REASON_QUEUE_NOT_FOUND).GetGetQueue().GetStats()
}

func (e *Explainer) getJob(queue string, id uint64, tolerated ...logv1.Reason) *queryv1.JobInfo {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_GetJob{GetJob: &queryv1.GetJob{Queue: queue, JobId: id}}}, tolerated...).GetGetJob().GetJob()
}

func (e *Explainer) queue() {
	s, ref := e.getQueue(e.name), queueRef(e.name)
	e.isQueue = s != nil
	switch {
	case s == nil:
		return
	case s.Pause != nil || s.HeldBy != queryv1.HeldBy_HELD_BY_UNSPECIFIED:
		e.say(0, "queue {} has {} ready and {} claimed", ref, sentence.Count(s.Ready, "job"), s.Claimed)
		e.heldBack(1, s)
	case s.Ready > 0 && s.Claimed > 0:
		e.say(0, "queue {} has {} ready and {} claimed", ref, sentence.Count(s.Ready, "job"), s.Claimed)
	case s.Ready > 0:
		e.say(0, "queue {} has {} ready, but no worker is claiming jobs", ref, sentence.Count(s.Ready, "job"))
		if s.ExpiredTotal > 0 {
			e.say(1, "{} expired or timed out; if workers are running, check whether their handlers hang", sentence.Count(s.ExpiredTotal, "claim"))
		}
	case s.Delayed+s.Claimed+s.Blocked+s.Dead == 0:
		e.say(0, "queue {} is empty; waiting workers: {}", ref, s.WaitingWorkers)
	default:
		e.say(0, "queue {} has no ready jobs: {} claimed, {} delayed, {} blocked by their group and {} dead", ref, s.Claimed, s.Delayed, s.Blocked, s.Dead)
	}
	e.longestClaim(s)
	e.say(0, "to see why a job waits: {}", sentence.Command("why", "JOB", e.name))
}

// heldBack explains a queue's pause, or the limit that holds its ready jobs back.
func (e *Explainer) heldBack(depth int, s *queryv1.QueueStats) {
	name, policy := s.GetQueue(), s.GetPolicy()
	if pause := s.GetPause(); pause != nil {
		e.say(depth, "the queue is paused since {}: {}", sentence.Time(pause.GetSinceMs()), cmp.Or(pause.GetReason(), "no reason was given"))
		if s.GetResumesInMs() > 0 {
			e.say(depth, "it resumes within {}", sentence.Millis(s.GetResumesInMs()))
		}
		e.say(depth, "to resume it now: {}", sentence.Command("queue resume", "", name))
		return
	}
	switch s.GetHeldBy() {
	case queryv1.HeldBy_HELD_BY_MAX_RUNNING:
		e.say(depth, "the queue runs at most {} at a time; to change that: {}",
			sentence.Count(policy.GetMaxRunning(), "job"), sentence.Command("queue set", "--max-running N", name))
	case queryv1.HeldBy_HELD_BY_MAX_RUNNING_PER_LANE:
		e.say(depth, "each lane with a ready job is at its limit of {}; to see them: {}",
			sentence.Count(policy.GetMaxRunningPerLane(), "running job"), sentence.Command("queue lanes", "", name))
	case queryv1.HeldBy_HELD_BY_LANE_PAUSE:
		e.say(depth, "each lane with a ready job is paused; to see them: {}", sentence.Command("queue lanes", "", name))
	case queryv1.HeldBy_HELD_BY_SPACE:
		e.say(depth, "the queue starts no job until there is space for results")
		e.add(depth, overview.SpaceRemedy(name))
	case queryv1.HeldBy_HELD_BY_RATE:
		e.say(depth, "the queue starts at most {} in {}; to change that: {}",
			sentence.Count(policy.GetRate().GetTokens(), "job"), sentence.Millis(policy.GetRate().GetPeriodMs()), sentence.Command("queue set", "--rate RATE", name))
	}
}

// longestClaim explains the job that has run the longest among the first claimed ones, if others wait for it.
func (e *Explainer) longestClaim(s *queryv1.QueueStats) {
	if s.StalledMs == nil {
		return
	}
	claimed := e.ask(&queryv1.Query{Body: &queryv1.Query_SearchJobs{SearchJobs: &queryv1.SearchJobs{
		Queue: s.GetQueue(), State: logv1.JobState_JOB_STATE_CLAIMED, Limit: examinedClaims,
	}}}, logv1.Reason_REASON_QUEUE_NOT_FOUND).GetSearchJobs().GetJobs()
	if len(claimed) == 0 {
		return
	}
	longest := slices.MinFunc(claimed, func(a, b *queryv1.JobInfo) int {
		return cmp.Compare(a.GetWorker().GetSinceMs(), b.GetWorker().GetSinceMs())
	})
	e.job(1, s.GetQueue(), longest)
	e.say(2, "if its handler hangs: {}", sentence.Command("queue kick", "--state claimed", s.GetQueue(), longest.GetJobId()))
}

// part explains one instance or job.
func (e *Explainer) part(kind conclavev1.ResourceKind, id string) error {
	named := kind == conclavev1.ResourceKind_RESOURCE_KIND_SERVICE
	if named || kind != conclavev1.ResourceKind_RESOURCE_KIND_QUEUE && e.reads(logv1.Thing_THING_SERVICE, e.name) {
		if _, err := strconv.ParseUint(id, 10, 64); e.oneInstance(id) || named || err != nil && e.out.LastChange != nil {
			return nil
		}
	}
	number, err := strconv.ParseUint(id, 10, 64)
	if err != nil {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "%q has no instance %q, and a job ID must be a number", e.name, id)
	}
	job := e.getJob(e.name, number)
	for depth := 0; job != nil; depth++ {
		if e.job(depth, e.name, job); depth == 2 || job.GetBehind() == 0 { // the first of a group may wait, too
			break
		}
		job = e.getJob(e.name, job.GetBehind(), logv1.Reason_REASON_JOB_NOT_FOUND)
	}
	return nil
}

func (e *Explainer) job(depth int, queue string, j *queryv1.JobInfo) {
	id, due, kick := j.GetJobId(), sentence.Millis(j.GetDueInMs()), sentence.Command("queue kick", "", queue, j.GetJobId())
	switch state := j.GetState(); {
	case state == logv1.JobState_JOB_STATE_READY:
		e.say(depth, "job {} is ready and waits for a worker; it was enqueued at {}", id, sentence.Time(j.GetEnqueuedMs()))
		s := e.getQueue(queue)
		e.heldBack(depth+1, s)
		if limit := s.GetPolicy().GetMaxRunningPerLane(); limit > 0 && j.GetLane() != "" && s.GetHeldBy() == queryv1.HeldBy_HELD_BY_UNSPECIFIED {
			e.say(depth+1, "its lane {} runs at most {} at a time; to see the lanes: {}",
				strconv.Quote(j.GetLane()), sentence.Count(limit, "job"), sentence.Command("queue lanes", "", queue))
		}
	case state == logv1.JobState_JOB_STATE_DELAYED && j.GetSuspect(): // after a kick, it would be delayed again
		e.say(depth, "job {} will be offered again in {}; a worker in a new process can start it then", id, due)
	case state == logv1.JobState_JOB_STATE_DELAYED && j.GetAttempt() == 0:
		e.say(depth, "job {} will be ready in {}; to run it now: {}", id, due, kick)
	case state == logv1.JobState_JOB_STATE_DELAYED:
		e.say(depth, "job {} will be retried in {}; to run it now: {}", id, due, kick)
	case state == logv1.JobState_JOB_STATE_BLOCKED && j.GetAnyOrder():
		e.say(depth, "job {} waits for its turn in group {}, after job {}", id, strconv.Quote(j.GetGroup()), j.GetBehind())
	case state == logv1.JobState_JOB_STATE_BLOCKED:
		e.say(depth, "job {} waits until job {} of its group {} is finished", id, j.GetBehind(), strconv.Quote(j.GetGroup()))
	case state == logv1.JobState_JOB_STATE_CLAIMED:
		e.say(depth, "job {} is claimed by {} since {}; the claim expires in {} unless extended", id, j.GetWorker(), began(j.GetWorker()), due)
		if j.GetNote() != "" {
			e.say(depth+1, "progress: {}", j.GetNote())
		}
		if j.GetTimeoutInMs() > 0 {
			e.say(depth+1, "the attempt times out within {}", sentence.Millis(j.GetTimeoutInMs()))
		}
		e.waits(depth+1, j.GetLeaseId(), j.GetWorker(), nil)
	case state == logv1.JobState_JOB_STATE_DEAD:
		e.say(depth, "job {} is dead after {}; to retry it: {}", id, sentence.Count(int64(j.GetAttempt()), "attempt"), kick)
	default:
		e.say(depth, "job {} is {}", id, strings.ToLower(strings.TrimPrefix(state.String(), "JOB_STATE_")))
	}
	if j.GetSuspect() {
		e.say(depth+1, "it may crash its workers, so it is delayed while each worker's process is in the first 30 s of another such job")
	}
	if n := len(j.GetHistory()); n > 0 {
		past := j.GetHistory()[n-1]
		outcome := past.GetOutcome()
		if past.GetReason() != "" {
			outcome += ": " + past.GetReason()
		}
		if past.GetWorker().GetSinceMs() != 0 {
			e.say(depth+1, "the last attempt, by {}, ended at {}: {}", past.GetWorker(), sentence.Time(past.GetEndedMs()), outcome)
		} else { // an administrator's action
			e.say(depth+1, "{} at {}", outcome, sentence.Time(past.GetEndedMs()))
		}
	}
}

// schedule explains when a schedule adds its next job, and what keeps its jobs from running.
func (e *Explainer) schedule() {
	s := e.ask(&queryv1.Query{Body: &queryv1.Query_GetSchedule{GetSchedule: &queryv1.GetSchedule{Name: e.name}}},
		logv1.Reason_REASON_SCHEDULE_NOT_FOUND).GetGetSchedule().GetSchedule()
	if s == nil {
		return
	}
	zone, queue := cmp.Or(s.GetSchedule().GetTimeZone(), "UTC"), s.GetSchedule().GetJob().GetQueue()
	e.nextRun(s, zone)
	if s.GetProblem() != "" {
		e.say(1, "last error: {}", s.GetProblem())
	}
	if s.GetSkipped() > 0 {
		e.say(1, "it skipped {} because an earlier job was unfinished", sentence.Count(s.GetSkipped(), "run"))
	}
	if s.GetMissed() > 0 {
		e.say(1, "it missed {} while no job could be added, the last at {}", sentence.Count(s.GetMissed(), "run"), sentence.TimeIn(s.GetLastMissedMs(), zone))
	}
	e.scheduledJob(s, queue, zone)
	if !e.reads(logv1.Thing_THING_QUEUE, queue) {
		e.say(1, "checking for workers requires read permission for queue {}", queueRef(queue))
	} else if stats := e.getQueue(queue); stats.GetPause() != nil {
		e.heldBack(1, stats)
	} else if stats.GetWaitingWorkers() == 0 && stats.GetClaimed() == 0 {
		e.say(1, "no worker is waiting on queue {}, which has {} ready; to start one: {}",
			queueRef(queue), sentence.Count(stats.GetReady(), "job"), sentence.Command("queue take", "-- COMMAND", queue))
	}
	if s.GetPaused() {
		e.say(0, "to resume it: {}", sentence.Command("schedule resume", "", e.name))
	}
}

func (e *Explainer) nextRun(s *queryv1.ScheduleInfo, zone string) {
	ref, cron := sentence.Ref(conclavev1.ResourceKind_RESOURCE_KIND_SCHEDULE, e.name), s.GetSchedule().GetCron()
	switch next := e.Schedule(s).GetNext(); {
	case s.GetPaused() && s.GetProblem() != "":
		e.say(0, "schedule {} was paused by the cluster", ref)
	case s.GetPaused():
		e.say(0, "schedule {} is paused", ref)
	case len(next) == 0:
		e.say(0, "schedule {} has no next run: the node cannot evaluate {} in {}", ref, strconv.Quote(cron), zone)
	case next[0].AsTime().Before(e.Now):
		e.say(0, "schedule {} ({}, {}) has been due since {}", ref, cron, zone, sentence.TimeIn(next[0].AsTime().UnixMilli(), zone))
	default:
		e.say(0, "schedule {} ({}, {}) is next due at {}, in {}",
			ref, cron, zone, sentence.TimeIn(next[0].AsTime().UnixMilli(), zone), next[0].AsTime().Sub(e.Now))
	}
}

// scheduledJob explains the oldest job that blocks a schedule, or else its last job.
func (e *Explainer) scheduledJob(s *queryv1.ScheduleInfo, queue, zone string) {
	id, blockers := s.GetLastJobId(), s.GetBlockedBy()
	switch {
	case len(blockers) > 0:
		id, queue = blockers[0].GetJobId(), blockers[0].GetQueue()
		e.say(1, "it allows no overlap, and adds no job until job {} of queue {} is finished", id, queueRef(queue))
		if len(blockers) > 1 {
			e.say(1, "it also waits for {}", sentence.Count(int64(len(blockers)-1), "later job"))
		}
	case id != 0:
		e.say(1, "its last job is job {} of queue {}, for {}", id, queueRef(queue), sentence.TimeIn(s.GetLastMs(), zone))
	default:
		e.say(1, "it has added no job to queue {} yet", queueRef(queue))
		return
	}
	if !e.reads(logv1.Thing_THING_QUEUE, queue) {
		e.say(2, "the job's state requires read permission for queue {}", queueRef(queue))
	} else if job := e.getJob(queue, id, logv1.Reason_REASON_JOB_NOT_FOUND); job != nil {
		e.job(2, queue, job)
	} else {
		e.say(2, "job {} was finished or removed", id)
	}
	if len(blockers) > 0 {
		e.say(2, "to cancel it: {}", sentence.Command("queue cancel", "", queue, id))
	}
}

// outboxes explains the outboxes with the requested name. If that may be the name of a queue, it adds the
// problems of all others, because only their databases know which queues the waiting rows are for.
func (e *Explainer) outboxes(mayBeQueue bool) {
	for _, o := range e.Reader.Outboxes() {
		findings := overview.OutboxFindings(o)
		switch name := strconv.Quote(o.Name); {
		case o.Name == e.name && o.Stopped():
			e.say(0, "outbox {} has no working relay", name)
		case o.Name == e.name:
			e.say(0, "outbox {} has {} and {}", name, sentence.Count(o.Working, "working relay"), sentence.Count(o.Backlog, "waiting row"))
		case mayBeQueue && len(findings) > 0:
			e.say(0, "jobs for a queue named {} may be waiting in outbox {}", strconv.Quote(e.name), name)
		default:
			continue
		}
		for _, f := range findings {
			e.add(1, f.GetSummary())
			e.add(2, f.GetDetail())
		}
	}
}
