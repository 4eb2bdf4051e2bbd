package rpc

import (
	"google.golang.org/protobuf/types/known/durationpb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// maxRunningLimit is the most jobs that a queue holds.
const maxRunningLimit = 10_000_000

func planSetQueuePolicy(req *conclavev1.SetQueuePolicyRequest) (out change[*conclavev1.SetQueuePolicyResponse], err error) {
	limitsRate := req.GetRate().SizeVT() > 0
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		between(c, "max_running", req.GetMaxRunning(), 0, maxRunningLimit)
		between(c, "max_running_per_lane", req.GetMaxRunningPerLane(), 0, maxRunningLimit)
		if limitsRate {
			c.rate(req.GetRate())
		}
		c.timeLimit("job_timeout", req.GetJobTimeout())
		c.duration("retain_done", req.GetRetainDone(), 0, maxJobDelay)
		c.duration("expire_dead", req.GetExpireDead(), 0, maxJobDelay)
	})
	if err != nil {
		return out, err
	}
	set := &logv1.SetQueuePolicy{
		Queue: req.GetQueue(), MaxRunning: req.MaxRunning, MaxRunningPerLane: req.MaxRunningPerLane, JobTimeoutMs: millisIfSet(req.GetJobTimeout()),
		RetainDoneMs: millisIfSet(req.GetRetainDone()), ExpireDeadMs: millisIfSet(req.GetExpireDead()),
	}
	if limitsRate {
		set.Rate = translate.LogRate(req.GetRate())
	} else if req.GetRate() != nil {
		set.Rate = &logv1.Rate{}
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_SetQueuePolicy{SetQueuePolicy: set}}
	out.respond = func(result *logv1.Result) *conclavev1.SetQueuePolicyResponse {
		return &conclavev1.SetQueuePolicyResponse{Revision: result.GetRevision(), Policy: translate.QueuePolicy(result.GetSetQueuePolicy().GetPolicy())}
	}
	return out, nil
}

func millisIfSet(d *durationpb.Duration) *int64 {
	if d == nil {
		return nil
	}
	return new(translate.Millis(d))
}

// timeLimit accepts the time limit of an attempt. Zero means none.
func (c *check) timeLimit(field string, d *durationpb.Duration) {
	if d.GetSeconds() != 0 || d.GetNanos() != 0 {
		c.duration(field, d, minTTL, maxJobDelay)
	}
}

func planPauseQueue(req *conclavev1.PauseQueueRequest) (out change[*conclavev1.PauseQueueResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.text("reason", req.GetReason(), maxTextBytes)
		c.duration("duration", req.GetDuration(), 0, maxJobDelay)
	})
	if err != nil {
		return out, err
	}
	pause := &logv1.PauseQueue{Queue: req.GetQueue(), Reason: req.GetReason(), ForMs: translate.Millis(req.GetDuration()), UnlessPaused: req.GetUnlessPaused()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PauseQueue{PauseQueue: pause}}
	out.respond = func(result *logv1.Result) *conclavev1.PauseQueueResponse {
		return &conclavev1.PauseQueueResponse{Revision: result.GetRevision()}
	}
	return out, nil
}

func planResumeQueue(req *conclavev1.ResumeQueueRequest) (out change[*conclavev1.ResumeQueueResponse], err error) {
	if err := validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.text("only.reason", req.GetOnly().GetReason(), maxTextBytes)
	}); err != nil {
		return out, err
	}
	resume := &logv1.ResumeQueue{Queue: req.GetQueue()}
	if only := req.GetOnly(); only != nil {
		resume.Only = &logv1.QueuePause{Reason: only.GetReason(), SinceMs: only.GetSince().AsTime().UnixMilli()}
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_ResumeQueue{ResumeQueue: resume}}
	out.respond = func(result *logv1.Result) *conclavev1.ResumeQueueResponse {
		return &conclavev1.ResumeQueueResponse{Revision: result.GetRevision(), WasPaused: result.GetResumeQueue().GetWasPaused()}
	}
	return out, nil
}

func planListLanes(req *conclavev1.ListLanesRequest) (out question[*conclavev1.ListLanesResponse], err error) {
	err = asked(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.optionalName("after", req.GetAfter())
		c.page("limit", req.GetLimit())
	})
	if err != nil {
		return out, err
	}
	list := &queryv1.ListLanes{Queue: req.GetQueue(), After: req.GetAfter(), Limit: pageSize(req.GetLimit())}
	out.namespace, out.query = req.GetNamespace(), &queryv1.Query{Body: &queryv1.Query_ListLanes{ListLanes: list}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListLanesResponse {
		page := answer.GetListLanes()
		return &conclavev1.ListLanesResponse{Revision: answer.GetRevision(), Lanes: translate.Each(page.GetLanes(), translate.Lane), More: page.GetMore()}
	}
	return out, nil
}
