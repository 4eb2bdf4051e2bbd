package rpc

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func planPauseLane(req *conclavev1.PauseLaneRequest) (out change[*conclavev1.PauseLaneResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.name("lane", req.GetLane())
	})
	if err != nil {
		return out, err
	}
	pause := &logv1.PauseQueue{Queue: req.GetQueue(), Lane: req.GetLane()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PauseQueue{PauseQueue: pause}}
	out.respond = func(result *logv1.Result) *conclavev1.PauseLaneResponse {
		return &conclavev1.PauseLaneResponse{Revision: result.GetRevision()}
	}
	return out, nil
}

func planResumeLane(req *conclavev1.ResumeLaneRequest) (out change[*conclavev1.ResumeLaneResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.name("lane", req.GetLane())
	})
	if err != nil {
		return out, err
	}
	resume := &logv1.ResumeQueue{Queue: req.GetQueue(), Lane: req.GetLane()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_ResumeQueue{ResumeQueue: resume}}
	out.respond = func(result *logv1.Result) *conclavev1.ResumeLaneResponse {
		return &conclavev1.ResumeLaneResponse{Revision: result.GetRevision(), WasPaused: result.GetResumeQueue().GetWasPaused()}
	}
	return out, nil
}

func planPurgeLane(req *conclavev1.PurgeLaneRequest) (out change[*conclavev1.PurgeLaneResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.name("lane", req.GetLane())
		c.text("reason", req.GetReason(), maxTextBytes)
	})
	if err != nil {
		return out, err
	}
	purge := &logv1.PurgeQueue{
		Queue: req.GetQueue(), Lane: req.GetLane(), Reason: req.GetReason(), LastJobId: req.GetLastJobId(), Cursor: translate.LogJobCursor(req.GetCursor()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: purge}}
	out.respond = func(result *logv1.Result) *conclavev1.PurgeLaneResponse {
		return &conclavev1.PurgeLaneResponse{
			Revision: result.GetRevision(), Removed: result.GetPurgeQueue().GetRemoved(), Cursor: translate.JobCursor(result.GetPurgeQueue().GetNext()),
		}
	}
	return out, nil
}
