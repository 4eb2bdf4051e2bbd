package translate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// LogSchedule returns a schedule in the terms of the log.
func LogSchedule(s *conclavev1.Schedule) *logv1.Schedule {
	return &logv1.Schedule{
		Cron: s.GetCron(), TimeZone: s.GetTimeZone(), Job: EnqueueCommand(s.GetJob()),
		Missed: logv1.Missed(s.GetMissed()), Alone: s.GetNoOverlap(),
	}
}

// Schedule returns a schedule for the API, without its next times.
func Schedule(s *queryv1.ScheduleInfo) *conclavev1.Schedule {
	return &conclavev1.Schedule{
		Name:      s.GetName(),
		Cron:      s.GetSchedule().GetCron(),
		TimeZone:  s.GetSchedule().GetTimeZone(),
		Job:       enqueueRequest(s.GetSchedule().GetJob()),
		Missed:    conclavev1.Missed(s.GetSchedule().GetMissed()),
		NoOverlap: s.GetSchedule().GetAlone(),
		Paused:    s.GetPaused(),
		Problem:   s.GetProblem(),
		LastJobId: s.GetLastJobId(),
		Last:      Timestamp(s.GetLastMs()),
		Jobs:      s.GetJobs(),
		Skipped:   s.GetSkipped(),
		Version:   s.GetVersion(),

		MissedTimes: s.GetMissed(),
		LastMissed:  Timestamp(s.GetLastMissedMs()),
		BlockedBy: Each(s.GetBlockedBy(), func(j *logv1.ScheduledJob) *conclavev1.ScheduledJob {
			return &conclavev1.ScheduledJob{Queue: j.GetQueue(), JobId: j.GetJobId()}
		}),
	}
}

// enqueueRequest is the opposite of EnqueueCommand.
func enqueueRequest(cmd *logv1.Enqueue) *conclavev1.EnqueueRequest {
	req := &conclavev1.EnqueueRequest{
		Queue:       cmd.GetQueue(),
		Body:        value(cmd.GetBody()),
		Priority:    cmd.GetPriority(),
		Group:       cmd.GetGroup(),
		AnyOrder:    cmd.GetAnyOrder(),
		MaxAttempts: cmd.GetMaxAttempts(),
		Retain:      OptionalDuration(cmd.GetRetainMs()),
		Headers:     cmd.GetHeaders(),
		Lane:        cmd.GetLane(),
		Timeout:     OptionalDuration(cmd.GetTimeoutMs()),
	}
	if cmd.GetBackoffMs() != 0 || cmd.GetMaxBackoffMs() != 0 {
		req.Backoff = &conclavev1.Backoff{Max: OptionalDuration(cmd.GetMaxBackoffMs())}
		if cmd.GetBackoffMs() != 0 {
			req.Backoff.Initial = Duration(max(cmd.GetBackoffMs(), 0))
		}
	}
	return req
}
