package translate

import (
	"strings"
	"unicode"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// EnqueueCommand returns the new job that a request asks for.
func EnqueueCommand(req *conclavev1.EnqueueRequest) *logv1.Enqueue {
	cmd := &logv1.Enqueue{
		Continuing:  req.GetContinuing(),
		Queue:       req.GetQueue(),
		Body:        ValueBytes(req.GetBody()),
		Priority:    req.GetPriority(),
		DelayMs:     Millis(req.GetDelay()),
		Group:       req.GetGroup(),
		DedupId:     req.GetDedupId(),
		MaxAttempts: req.GetMaxAttempts(),
		RetainMs:    Millis(req.GetRetain()),
		Headers:     req.GetHeaders(),
		AnyOrder:    req.GetAnyOrder(),
		Lane:        req.GetLane(),
		TimeoutMs:   Millis(req.GetTimeout()),
		DedupByKey:  req.GetDedupByKey(),
		Replayed:    req.GetReplayed(),
	}
	// Absent is the default; a zero that is given means no back-off at all.
	if initial := req.GetBackoff().GetInitial(); initial != nil {
		cmd.BackoffMs = Millis(initial)
		if cmd.BackoffMs == 0 {
			cmd.BackoffMs = -1
		}
	}
	cmd.MaxBackoffMs = Millis(req.GetBackoff().GetMax())
	return cmd
}

// EnqueueResponse returns the answer to a new job.
func EnqueueResponse(revision int64, r *logv1.EnqueueResult) *conclavev1.EnqueueResponse {
	return &conclavev1.EnqueueResponse{
		Revision: revision, JobId: r.GetJobId(), Duplicate: r.GetDuplicate(), State: conclavev1.JobState(r.GetState()), Key: r.GetKey(),
	}
}

// ClaimJobsCommand returns the claim that a request asks for.
func ClaimJobsCommand(req *conclavev1.ClaimJobsRequest) *logv1.ClaimJobs {
	return &logv1.ClaimJobs{
		Queue:   req.GetQueue(),
		LeaseId: req.GetLeaseId(),
		Max:     max(req.GetMax(), 1),
		ClaimMs: Millis(req.GetClaimFor()),
		WaitMs:  WaitMillis(req.GetWait(), req.GetWaitForever()),
		Card:    LogCard(req.GetCard()),

		Confirms: req.GetConfirms(),
		Ahead:    req.GetAhead(),
	}
}

// ClaimJobsResponse returns the answer to a claim.
func ClaimJobsResponse(revision int64, r *logv1.ClaimJobsResult) *conclavev1.ClaimJobsResponse {
	return &conclavev1.ClaimJobsResponse{Revision: revision, Jobs: Each(r.GetJobs(), claimedJob), AllowsAhead: r.GetAllowsAhead()}
}

func claimedJob(j *logv1.ClaimedJob) *conclavev1.ClaimedJob {
	return &conclavev1.ClaimedJob{
		JobId:       j.GetJobId(),
		Receipt:     j.GetReceipt(),
		Body:        value(j.GetBody()),
		Attempt:     j.GetAttempt(),
		MaxAttempts: j.GetMaxAttempts(),
		Priority:    j.GetPriority(),
		Group:       j.GetGroup(),
		Headers:     jobHeaders(j.GetJobId(), j.GetKeySuffix(), j.GetHeaders()),
		ClaimFor:    Duration(j.GetClaimMs()),
		Enqueued:    Timestamp(j.GetEnqueuedMs()),
		Ready:       Timestamp(j.GetReadyMs()),
		Unconfirmed: j.GetUnconfirmed(),
		MayStart:    j.GetMayStart(),
		Lane:        j.GetLane(),
		Timeout:     OptionalDuration(j.GetTimeoutMs()),
	}
}

// jobHeaders adds the key to the headers of a job, unless that is its ID.
func jobHeaders(id, keySuffix uint64, headers map[string]string) map[string]string {
	if keySuffix == 0 {
		return headers
	}
	return jobmeta.WithKey(headers, jobmeta.Key(id, keySuffix, headers))
}

// AckJobCommand returns the end of a job that a request reports.
func AckJobCommand(req *conclavev1.AckJobRequest) *logv1.AckJob {
	return &logv1.AckJob{
		Queue:   req.GetQueue(),
		JobId:   req.GetJobId(),
		Receipt: req.GetReceipt(),
		Result:  ValueBytes(req.GetResult()),
	}
}

// NackJobCommand returns the failure of a job that a request reports.
func NackJobCommand(req *conclavev1.NackJobRequest) *logv1.NackJob {
	cmd := &logv1.NackJob{
		Queue:   req.GetQueue(),
		JobId:   req.GetJobId(),
		Receipt: req.GetReceipt(),
		DelayMs: -1, // the job's own back-off
		Reason:  JobText(req.GetReason()),
		Stack:   JobStack(req.GetStack()),

		NotFailed: req.GetNotFailed(),
	}
	if req.GetDelay() != nil {
		cmd.DelayMs = Millis(req.GetDelay())
	}
	return cmd
}

// NackJobResponse returns the answer to the failure of a job.
func NackJobResponse(revision int64, r *logv1.NackJobResult) *conclavev1.NackJobResponse {
	return &conclavev1.NackJobResponse{Revision: revision, Dead: r.GetDead()}
}

// Job returns a job for the API.
func Job(j *queryv1.JobInfo) *conclavev1.Job {
	if j == nil {
		return nil
	}
	out := &conclavev1.Job{
		JobId:       j.GetJobId(),
		State:       conclavev1.JobState(j.GetState()),
		Body:        value(j.GetBody()),
		Priority:    j.GetPriority(),
		Group:       j.GetGroup(),
		DedupId:     j.GetDedupId(),
		Attempt:     j.GetAttempt(),
		MaxAttempts: j.GetMaxAttempts(),
		Enqueued:    Timestamp(j.GetEnqueuedMs()),
		DueIn:       OptionalDuration(j.GetDueInMs()),
		Receipt:     j.GetReceipt(),
		Worker:      Card(j.GetWorker()),
		Note:        j.GetNote(),
		History:     Each(j.GetHistory(), jobAttempt),
		Headers:     jobHeaders(j.GetJobId(), j.GetKeySuffix(), j.GetHeaders()),
		Behind:      j.GetBehind(),
		AnyOrder:    j.GetAnyOrder(),
		LeaseId:     j.GetLeaseId(),
		BodySize:    j.GetBodySize(),
		Lane:        j.GetLane(),
		Timeout:     OptionalDuration(j.GetTimeoutMs()),
		TimeoutIn:   OptionalDuration(j.GetTimeoutInMs()),
		Stack:       j.GetStack(),

		Retain:       OptionalDuration(j.GetRetainMs()),
		BlockedDelay: OptionalDuration(j.GetBlockedDelayMs()),
	}
	if j.GetBackoffMs() != 0 { // a negative value means no backoff
		out.Backoff = &conclavev1.Backoff{Initial: Duration(max(j.GetBackoffMs(), 0)), Max: OptionalDuration(j.GetMaxBackoffMs())}
	}
	if len(j.GetResult()) > 0 {
		out.Result = value(j.GetResult())
	}
	return out
}

func jobAttempt(a *logv1.JobAttempt) *conclavev1.JobAttempt {
	return &conclavev1.JobAttempt{
		Attempt: a.GetAttempt(),
		Worker:  Card(a.GetWorker()),
		Ended:   Timestamp(a.GetEndedMs()),
		Outcome: a.GetOutcome(),
		Reason:  a.GetReason(),
	}
}

// QueueStats returns the numbers of a queue for the API.
func QueueStats(s *queryv1.QueueStats) *conclavev1.QueueStats {
	if s == nil {
		return nil
	}
	out := &conclavev1.QueueStats{
		Queue:          s.GetQueue(),
		Ready:          s.GetReady(),
		Delayed:        s.GetDelayed(),
		Claimed:        s.GetClaimed(),
		Dead:           s.GetDead(),
		Done:           s.GetDone(),
		Blocked:        s.GetBlocked(),
		PausedLanes:    s.GetPausedLanes(),
		WaitingWorkers: s.GetWaitingWorkers(),
		EnqueuedTotal:  s.GetEnqueuedTotal(),
		AckedTotal:     s.GetAckedTotal(),
		NackedTotal:    s.GetNackedTotal(),
		ExpiredTotal:   s.GetExpiredTotal(),
		OldestReady:    OptionalDuration(s.GetOldestReadyMs()),
		LastJobId:      s.GetLastJobId(),
		Policy:         QueuePolicy(s.GetPolicy()),
		HeldBy:         conclavev1.HeldBy(s.GetHeldBy()),
	}
	if p := s.GetPause(); p != nil {
		out.Pause = &conclavev1.QueuePause{Reason: p.GetReason(), Since: Timestamp(p.GetSinceMs()), ResumesIn: OptionalDuration(s.GetResumesInMs())}
	}
	if s.StalledMs != nil {
		out.Stalled = Duration(s.GetStalledMs())
	}
	return out
}

// QueuePolicy returns the limits of a queue for the API.
func QueuePolicy(p *logv1.QueuePolicy) *conclavev1.QueuePolicy {
	if p == nil {
		return nil
	}
	return &conclavev1.QueuePolicy{
		MaxRunning: p.GetMaxRunning(), MaxRunningPerLane: p.GetMaxRunningPerLane(),
		Rate: apiRate(p.GetRate()), JobTimeout: OptionalDuration(p.GetJobTimeoutMs()),
		RetainDone: OptionalDuration(p.GetRetainDoneMs()), ExpireDead: OptionalDuration(p.GetExpireDeadMs()),
	}
}

// Lane returns the counts of a lane for the API.
func Lane(l *queryv1.LaneInfo) *conclavev1.Lane {
	return &conclavev1.Lane{Lane: l.GetLane(), Ready: l.GetReady(), Claimed: l.GetClaimed(), Paused: l.GetPaused()}
}

// JobCursor returns the position of a bulk operation for the API.
func JobCursor(c *logv1.JobCursor) *conclavev1.JobCursor {
	if c == nil {
		return nil
	}
	return &conclavev1.JobCursor{
		LastJobId:     c.GetLastJobId(),
		StartedMs:     c.GetStartedMs(),
		AfterJobId:    c.GetAfterJobId(),
		AfterPriority: c.GetAfterPriority(),
		SecondPass:    c.GetSecondPass(),
	}
}

// LogJobCursor returns the position of a bulk operation for its next command.
func LogJobCursor(c *conclavev1.JobCursor) *logv1.JobCursor {
	if c == nil {
		return nil
	}
	return &logv1.JobCursor{
		LastJobId:     c.GetLastJobId(),
		StartedMs:     c.GetStartedMs(),
		AfterJobId:    c.GetAfterJobId(),
		AfterPriority: c.GetAfterPriority(),
		SecondPass:    c.GetSecondPass(),
	}
}

// The limits of what a worker reports about a job. Such a text often comes from an error that the worker
// does not control, and a rejection would cost the job an attempt. So it is adjusted instead.
const (
	maxJobTextBytes  = 1024
	maxJobStackBytes = 8 << 10
)

// JobText returns a progress note or a reason as it is stored.
func JobText(text string) string { return clip(text, maxJobTextBytes) }

// JobStack returns a stack trace as it is stored.
func JobStack(stack string) string { return clip(stack, maxJobStackBytes) }

// clip replaces control characters other than newline and tab with spaces, and truncates the text
// at the end of a character.
func clip(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return ' '
		}
		return r
	}, text[:min(len(text), 2*limit+4)]) // a replacement at most halves the length
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
