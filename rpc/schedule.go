package rpc

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/schedules"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// shownTimes is how many of its next times a schedule shows.
const shownTimes = 10

type scheduleHandler struct{ *core }

// calls are the unary calls of ScheduleService.
func (h scheduleHandler) calls() []*procedure {
	return []*procedure{
		changing(procedures.CreateSchedule, h.planCreateSchedule),
		changing(procedures.DeleteSchedule, planDeleteSchedule),
		changing(procedures.RunSchedule, planRunSchedule),
		changing(procedures.PauseSchedule, h.planPauseSchedule),
		asking(procedures.GetSchedule, h.planGetSchedule),
		asking(procedures.ListSchedules, h.planListSchedules),
	}
}

func (h scheduleHandler) planCreateSchedule(req *conclavev1.CreateScheduleRequest) (out change[*conclavev1.CreateScheduleResponse], err error) {
	var times *schedules.Times
	err = validated(req, func(c *check) { times = c.schedule(req.GetSchedule()) })
	if err != nil {
		return out, err
	}
	now, s := h.now(), translate.LogSchedule(req.GetSchedule())
	if s.TimeZone != "" {
		s.TimeZone = times.Zone().String()
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PutSchedule{PutSchedule: &logv1.PutSchedule{
		Name: req.GetSchedule().GetName(), Schedule: s, DueMs: times.Next(now).UnixMilli(), Replace: req.GetReplace(),
	}}}
	out.respond = func(result *logv1.Result) *conclavev1.CreateScheduleResponse {
		made := result.GetPutSchedule()
		shown := h.shown(&queryv1.ScheduleInfo{
			Schedule: s, DueMs: made.GetDueMs(), Paused: made.GetPaused(), Resumed: made.GetResumed(),
		})
		return &conclavev1.CreateScheduleResponse{Revision: result.GetRevision(), Next: shown.GetNext()}
	}
	return out, nil
}

// schedule validates a schedule and returns its times.
func (c *check) schedule(s *conclavev1.Schedule) *schedules.Times {
	if s == nil {
		c.invalid("schedule", "is required")
		return nil
	}
	c.name("schedule.name", s.GetName())
	c.text("schedule.cron", s.GetCron(), maxNameBytes)
	c.optionalName("schedule.time_zone", s.GetTimeZone())
	c.text("schedule.problem", s.GetProblem(), maxTextBytes)
	for _, job := range s.GetBlockedBy() {
		c.text("schedule.blocked_by.queue", job.GetQueue(), maxNameBytes)
	}
	known(c, "schedule.missed", s.GetMissed(), conclavev1.Missed_name)
	c.within("schedule.job.", func() {
		if s.GetJob().GetDelay() != nil || s.GetJob().GetDedupId() != "" {
			c.invalid("delay", "and dedup_id cannot be set for scheduled jobs")
		}
		c.text("namespace", s.GetJob().GetNamespace(), maxNameBytes)
		c.text("request_id.client", s.GetJob().GetRequestId().GetClient(), maxNameBytes)
		c.enqueue(s.GetJob())
	})
	if len(s.GetCron()) > maxNameBytes || len(s.GetTimeZone()) > maxNameBytes {
		return nil // reported above
	}
	if _, err := schedules.Zone(s.GetTimeZone()); err != nil {
		c.invalid("schedule.time_zone", "is invalid: %v", err)
		return nil
	}
	times, err := schedules.ParseNew(s.GetCron(), s.GetTimeZone())
	if err != nil {
		c.invalid("schedule.cron", "is invalid: %v", err)
	}
	return times
}

func planDeleteSchedule(req *conclavev1.DeleteScheduleRequest) (out change[*conclavev1.DeleteScheduleResponse], err error) {
	err = validated(req, func(c *check) { c.name("name", req.GetName()) })
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_DeleteSchedule{DeleteSchedule: &logv1.DeleteSchedule{Name: req.GetName()}}}
	out.respond = func(result *logv1.Result) *conclavev1.DeleteScheduleResponse {
		return &conclavev1.DeleteScheduleResponse{Revision: result.GetRevision()}
	}
	return out, err
}

func planRunSchedule(req *conclavev1.RunScheduleRequest) (out change[*conclavev1.RunScheduleResponse], err error) {
	err = validated(req, func(c *check) { c.name("name", req.GetName()) })
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_RunSchedule{RunSchedule: &logv1.RunSchedule{
		Name: req.GetName(), OnlyVersion: req.GetVersion(),
	}}}
	out.respond = func(result *logv1.Result) *conclavev1.RunScheduleResponse {
		return &conclavev1.RunScheduleResponse{Revision: result.GetRevision(), JobId: result.GetRunSchedule().GetJobId()}
	}
	return out, err
}

// planPauseSchedule also lets a schedule go on. The leader, who has its expression, works out the
// next time.
func (h scheduleHandler) planPauseSchedule(req *conclavev1.PauseScheduleRequest) (out change[*conclavev1.PauseScheduleResponse], err error) {
	err = validated(req, func(c *check) { c.name("name", req.GetName()) })
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PauseSchedule{PauseSchedule: &logv1.PauseSchedule{
		Name: req.GetName(), Paused: !req.GetResume(), DueMs: h.now().UnixMilli(), OnlyVersion: req.GetVersion(),
	}}}
	out.respond = func(result *logv1.Result) *conclavev1.PauseScheduleResponse {
		return &conclavev1.PauseScheduleResponse{Revision: result.GetRevision()}
	}
	return out, err
}

func (h scheduleHandler) planGetSchedule(req *conclavev1.GetScheduleRequest) (out question[*conclavev1.GetScheduleResponse], err error) {
	err = asked(req, func(c *check) { c.name("name", req.GetName()) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_GetSchedule{GetSchedule: &queryv1.GetSchedule{Name: req.GetName()}}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetScheduleResponse {
		return &conclavev1.GetScheduleResponse{Revision: answer.GetRevision(), Schedule: h.shown(answer.GetGetSchedule().GetSchedule())}
	}
	return out, err
}

func (h scheduleHandler) planListSchedules(req *conclavev1.ListSchedulesRequest) (out question[*conclavev1.ListSchedulesResponse], err error) {
	err = asked(req, func(c *check) { c.listing(req) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_ListSchedules{ListSchedules: &queryv1.ListSchedules{
		Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit()),
	}}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListSchedulesResponse {
		page := answer.GetListSchedules()
		return &conclavev1.ListSchedulesResponse{
			Revision: answer.GetRevision(), Schedules: translate.Each(page.GetSchedules(), h.shown), More: page.GetMore(),
		}
	}
	return out, err
}

// shown returns a schedule with its next times.
func (h scheduleHandler) shown(s *queryv1.ScheduleInfo) *conclavev1.Schedule {
	out := translate.Schedule(s)
	if schedules.NeedsConversion(s) { // the leader is about to convert it
		s = schedules.Converted(s, h.now())
	}
	out.Next = translate.Each(schedules.Upcoming(s, shownTimes), timestamppb.New)
	return out
}
