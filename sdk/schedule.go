package conclave

import (
	"context"
	"iter"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// Schedule enqueues one job for each occurrence of a cron expression. The cluster does this itself,
// also across failovers, so no client has to run. The job's header "schedule" has the schedule's name,
// and "due-ms" has the scheduled time in Unix milliseconds.
type Schedule struct {
	// Cron is minute, hour, day of month, month and day of week, such as
	// "0 3 * * *"; or @hourly, @daily, @every 90s and the like. As in crontab(5),
	// either day field is enough unless one of them starts with "*".
	Cron string
	// TimeZone is a name such as "Europe/Berlin", or empty for UTC. When daylight saving time repeats a
	// fixed time, the job runs once. When it skips one, the job is shifted by the gap: 02:30
	// becomes 03:30.
	TimeZone string
	// Queue and Body are those of the job, and Options are its options, but
	// neither WithDelay nor WithDedup.
	Queue   string
	Body    []byte
	Options []EnqueueOption
	// Missed is the policy for occurrences that passed while the cluster had no quorum, or
	// while a full queue or a limit delayed the schedule.
	Missed Missed
	// NoOverlap skips an occurrence while an earlier job is unfinished. With MissedAll, the jobs of missed
	// occurrences run one after another.
	NoOverlap bool
}

// Missed is a schedule's policy for missed occurrences.
type Missed int

const (
	// MissedOnce enqueues one job for all missed occurrences.
	MissedOnce Missed = iota
	// MissedAll enqueues one job for each of the last 100 missed occurrences.
	MissedAll
	// MissedNone skips occurrences that are more than a minute old.
	MissedNone
)

// ScheduleInfo describes a schedule.
type ScheduleInfo struct {
	Name      string
	Cron      string
	TimeZone  string
	Queue     string
	Body      []byte
	Missed    Missed
	NoOverlap bool
	Paused    bool
	// Next lists up to ten upcoming occurrences.
	Next []time.Time
	// Problem explains why the schedule cannot enqueue jobs. It is normally empty.
	Problem string
	// LastJob is the most recent job, and Last is its scheduled time.
	LastJob JobID
	Last    time.Time
	// Jobs counts the enqueued jobs. Skipped counts the occurrences that were skipped because an earlier
	// job was unfinished.
	Jobs, Skipped int64
	// MissedTimes is the number of missed times that got no job of their own, and
	// LastMissed is the last of them.
	MissedTimes int64
	LastMissed  time.Time
	// BlockedBy lists the unfinished jobs that prevent the next job of a NoOverlap
	// schedule. Only Info sets it.
	BlockedBy []ScheduledJob
	// Job has the options of its jobs.
	Job JobSettings
}

// JobSettings are the values of the options of a schedule's jobs. A zero is the default, except that
// Backoff is nil for the default and 0 for no backoff.
type JobSettings struct {
	Priority, MaxAttempts       int
	Group, Lane                 string
	AnyOrder                    bool
	Backoff                     *time.Duration
	MaxBackoff, Retain, Timeout time.Duration
	Headers                     map[string]string
}

func settingsFrom(j *conclavev1.EnqueueRequest) JobSettings {
	s := JobSettings{
		Priority: int(j.GetPriority()), MaxAttempts: int(j.GetMaxAttempts()), Group: j.GetGroup(), Lane: j.GetLane(), AnyOrder: j.GetAnyOrder(),
		MaxBackoff: j.GetBackoff().GetMax().AsDuration(), Retain: j.GetRetain().AsDuration(), Timeout: j.GetTimeout().AsDuration(), Headers: j.GetHeaders(),
	}
	if initial := j.GetBackoff().GetInitial(); initial != nil {
		s.Backoff = new(initial.AsDuration())
	}
	return s
}

// ScheduledJob identifies a job of a schedule, whose queue may have changed since.
type ScheduledJob struct {
	Queue string
	ID    JobID
}

// ScheduleAdmin creates and changes the schedule with a name.
type ScheduleAdmin struct {
	client *Client
	name   string
}

// Schedule returns a handle for the named schedule, without contacting the cluster.
func (c *Client) Schedule(name string) *ScheduleAdmin { return &ScheduleAdmin{client: c, name: name} }

// ScheduleOption configures Create. Option: Replace.
type ScheduleOption interface {
	applySchedule(*conclavev1.CreateScheduleRequest)
}

type scheduleOptionFunc func(*conclavev1.CreateScheduleRequest)

func (f scheduleOptionFunc) applySchedule(req *conclavev1.CreateScheduleRequest) { f(req) }

// Replace makes Create replace an existing schedule instead of failing with ErrScheduleExists, so that
// an application can declare its schedules at every start. A due job is still enqueued if the times
// are unchanged, and a paused schedule stays paused.
func Replace() ScheduleOption {
	return scheduleOptionFunc(func(req *conclavev1.CreateScheduleRequest) { req.Replace = true })
}

// Create creates the schedule and returns its next ten times, none if it replaces one that is paused.
func (a *ScheduleAdmin) Create(ctx context.Context, s Schedule, opts ...ScheduleOption) ([]time.Time, error) {
	req := &conclavev1.CreateScheduleRequest{Namespace: a.client.namespaceAddress(), Schedule: &conclavev1.Schedule{
		Name: a.name, Cron: s.Cron, TimeZone: s.TimeZone, Job: jobs.Request(s.Queue, s.Body, s.Options),
		Missed: conclavev1.Missed(s.Missed), NoOverlap: s.NoOverlap,
	}}
	for _, opt := range opts {
		opt.applySchedule(req)
	}
	res, err := call.Mutate(ctx, a.client.calls, procedures.CreateSchedule, req, &req.RequestId)
	return each(res.GetNext(), (*timestamppb.Timestamp).AsTime), withOp(err, "create schedule %q", a.name)
}

// Delete deletes the schedule, but not the jobs that it has enqueued.
func (a *ScheduleAdmin) Delete(ctx context.Context) error {
	req := &conclavev1.DeleteScheduleRequest{Namespace: a.client.namespaceAddress(), Name: a.name}
	_, err := call.Mutate(ctx, a.client.calls, procedures.DeleteSchedule, req, &req.RequestId)
	return withOp(err, "delete schedule %q", a.name)
}

// Pause stops the schedule until Resume.
func (a *ScheduleAdmin) Pause(ctx context.Context) error {
	req := &conclavev1.PauseScheduleRequest{Namespace: a.client.namespaceAddress(), Name: a.name}
	_, err := call.Mutate(ctx, a.client.calls, procedures.PauseSchedule, req, &req.RequestId)
	return withOp(err, "pause schedule %q", a.name)
}

// Resume resumes the schedule at its next occurrence. Occurrences during the pause get no job.
// Resuming a running schedule does not change its next occurrence.
func (a *ScheduleAdmin) Resume(ctx context.Context) error {
	req := &conclavev1.PauseScheduleRequest{Namespace: a.client.namespaceAddress(), Name: a.name, Resume: true}
	_, err := call.Mutate(ctx, a.client.calls, procedures.PauseSchedule, req, &req.RequestId)
	return withOp(err, "resume schedule %q", a.name)
}

// Run enqueues the schedule's job now, without changing the next occurrence. With NoOverlap, Run fails
// with ErrWrongState while an earlier job is unfinished.
func (a *ScheduleAdmin) Run(ctx context.Context) (JobID, error) {
	req := &conclavev1.RunScheduleRequest{Namespace: a.client.namespaceAddress(), Name: a.name}
	res, err := call.Mutate(ctx, a.client.calls, procedures.RunSchedule, req, &req.RequestId)
	return JobID(res.GetJobId()), withOp(err, "run schedule %q", a.name)
}

// Info returns the schedule.
func (a *ScheduleAdmin) Info(ctx context.Context) (*ScheduleInfo, error) {
	res, err := call.Read(ctx, a.client.calls, procedures.GetSchedule, &conclavev1.GetScheduleRequest{Namespace: a.client.namespaceAddress(), Name: a.name})
	if err != nil {
		return nil, withOp(err, "get schedule %q", a.name)
	}
	return scheduleFrom(res.GetSchedule()), nil
}

// Schedules iterates over the schedules whose names start with prefix, in order of name. It fetches
// one page at a time.
func (c *Client) Schedules(ctx context.Context, prefix string) iter.Seq2[*ScheduleInfo, error] {
	return pages(ctx, c, procedures.ListSchedules, func(last *conclavev1.Schedule) *conclavev1.ListSchedulesRequest {
		return &conclavev1.ListSchedulesRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
	}, (*conclavev1.ListSchedulesResponse).GetSchedules, scheduleFrom, "list schedules")
}

func scheduleFrom(s *conclavev1.Schedule) *ScheduleInfo {
	info := &ScheduleInfo{
		Name: s.GetName(), Cron: s.GetCron(), TimeZone: s.GetTimeZone(), Queue: s.GetJob().GetQueue(), Body: valueBytes(s.GetJob().GetBody()),
		Missed: Missed(s.GetMissed()), NoOverlap: s.GetNoOverlap(), Paused: s.GetPaused(), Problem: s.GetProblem(),
		Next: each(s.GetNext(), (*timestamppb.Timestamp).AsTime), LastJob: JobID(s.GetLastJobId()), Jobs: s.GetJobs(), Skipped: s.GetSkipped(),
		MissedTimes: s.GetMissedTimes(), Job: settingsFrom(s.GetJob()),
	}
	for _, job := range s.GetBlockedBy() {
		info.BlockedBy = append(info.BlockedBy, ScheduledJob{Queue: job.GetQueue(), ID: JobID(job.GetJobId())})
	}
	info.LastMissed = timeFrom(s.GetLastMissed())
	info.Last = timeFrom(s.GetLast())
	return info
}
