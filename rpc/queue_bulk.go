package rpc

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func planKickSelectedJobs(req *conclavev1.KickSelectedJobsRequest) (out change[*conclavev1.KickSelectedJobsResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		state := req.GetState()
		switch {
		case len(req.GetJobIds()) > 0:
			if state != conclavev1.JobState_JOB_STATE_UNSPECIFIED || req.GetLimit() != 0 || req.GetCursor() != nil {
				c.invalid("job_ids", "cannot be combined with state, limit or cursor")
			}
			c.jobIDs(req.GetJobIds())
			known(c, "only_state", req.GetOnlyState(), conclavev1.JobState_name)
		case req.GetOnlyState() != conclavev1.JobState_JOB_STATE_UNSPECIFIED:
			c.invalid("only_state", "requires job_ids")
		case state != conclavev1.JobState_JOB_STATE_DEAD && state != conclavev1.JobState_JOB_STATE_DELAYED:
			c.invalid("state", "must be JOB_STATE_DEAD or JOB_STATE_DELAYED, unless job_ids is set")
		}
		between(c, "limit", req.GetLimit(), 0, maxPage)
	})
	if err != nil {
		return out, err
	}
	kick := &logv1.KickSelectedJobs{
		Queue:  req.GetQueue(),
		JobIds: distinct(req.GetJobIds()),
		State:  logv1.JobState(req.GetState()),
		Limit:  req.GetLimit(),
		Cursor: translate.LogJobCursor(req.GetCursor()),

		OnlyState: logv1.JobState(req.GetOnlyState()),
		Claimed:   req.GetOnlyState() == conclavev1.JobState_JOB_STATE_CLAIMED,
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_KickSelectedJobs{KickSelectedJobs: kick}}
	out.respond = func(result *logv1.Result) *conclavev1.KickSelectedJobsResponse {
		step := result.GetKickSelectedJobs()
		return &conclavev1.KickSelectedJobsResponse{
			Revision:      result.GetRevision(),
			Kicked:        step.GetKicked(),
			SkippedJobIds: step.GetSkippedJobIds(),
			Cursor:        translate.JobCursor(step.GetNext()),
		}
	}
	return out, nil
}

func planCancelJobs(req *conclavev1.CancelJobsRequest) (out change[*conclavev1.CancelJobsResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.jobIDs(req.GetJobIds())
		known(c, "only_state", req.GetOnlyState(), conclavev1.JobState_name)
		c.text("reason", req.GetReason(), maxTextBytes)
	})
	if err != nil {
		return out, err
	}
	cancel := &logv1.CancelJobs{
		Queue: req.GetQueue(), JobIds: distinct(req.GetJobIds()), Reason: req.GetReason(), OnlyState: logv1.JobState(req.GetOnlyState()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_CancelJobs{CancelJobs: cancel}}
	out.respond = func(result *logv1.Result) *conclavev1.CancelJobsResponse {
		return &conclavev1.CancelJobsResponse{
			Revision:      result.GetRevision(),
			Canceled:      result.GetCancelJobs().GetCanceled(),
			SkippedJobIds: result.GetCancelJobs().GetSkippedJobIds(),
		}
	}
	return out, nil
}

func planPurgeQueue(req *conclavev1.PurgeQueueRequest) (out change[*conclavev1.PurgeQueueResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		known(c, "state", req.GetState(), conclavev1.JobState_name)
		c.text("reason", req.GetReason(), maxTextBytes)
	})
	if err != nil {
		return out, err
	}
	purge := &logv1.PurgeQueue{
		Queue:  req.GetQueue(),
		State:  logv1.JobState(req.GetState()),
		Reason: req.GetReason(),
		Cursor: translate.LogJobCursor(req.GetCursor()),

		LastJobId: req.GetLastJobId(),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: purge}}
	out.respond = func(result *logv1.Result) *conclavev1.PurgeQueueResponse {
		return &conclavev1.PurgeQueueResponse{
			Revision: result.GetRevision(),
			Removed:  result.GetPurgeQueue().GetRemoved(),
			Cursor:   translate.JobCursor(result.GetPurgeQueue().GetNext()),
		}
	}
	return out, nil
}

func planDeleteQueue(req *conclavev1.DeleteQueueRequest) (out change[*conclavev1.DeleteQueueResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("queue", req.GetQueue())
		c.text("reason", req.GetReason(), maxTextBytes)
	})
	if err != nil {
		return out, err
	}
	del := &logv1.DeleteQueue{Queue: req.GetQueue(), Reason: req.GetReason(), Cursor: translate.LogJobCursor(req.GetCursor())}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_DeleteQueue{DeleteQueue: del}}
	out.respond = func(result *logv1.Result) *conclavev1.DeleteQueueResponse {
		step := result.GetDeleteQueue()
		return &conclavev1.DeleteQueueResponse{
			Revision:       result.GetRevision(),
			Removed:        step.GetRemoved(),
			Cursor:         translate.JobCursor(step.GetNext()),
			NewJobs:        step.GetNewJobs(),
			WaitingWorkers: step.GetWaitingWorkers(),
		}
	}
	return out, nil
}

// jobIDs accepts a list of jobs.
func (c *check) jobIDs(ids []uint64) {
	switch {
	case len(ids) == 0:
		c.invalid("job_ids", "is required: 1 to %d job IDs", maxPage)
	case len(ids) > maxPage:
		c.tooLarge("job_ids", "must have at most %d entries, not %d; send several requests", maxPage, len(ids))
	case slices.Contains(ids, 0):
		c.invalid("job_ids", "must not contain 0")
	}
}

// distinct returns IDs in ascending order, without duplicates.
func distinct(ids []uint64) []uint64 { return slices.Compact(slices.Sorted(slices.Values(ids))) }
