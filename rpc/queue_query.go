package rpc

import (
	"context"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func (h queueHandler) GetJob(ctx context.Context, req *conclavev1.GetJobRequest) (*conclavev1.GetJobResponse, error) {
	if err := asked(req, func(c *check) { c.selectsJob(req) }); err != nil {
		return nil, err
	}
	answer, err := h.query(ctx, req.GetNamespace(), linearizable, &queryv1.Query{Body: &queryv1.Query_GetJob{
		GetJob: &queryv1.GetJob{Queue: req.GetQueue(), JobId: req.GetJobId(), DedupId: req.GetDedupId()},
	}})
	if err != nil {
		return nil, err
	}
	return &conclavev1.GetJobResponse{
		Revision: answer.GetRevision(),
		Job:      translate.Job(answer.GetGetJob().GetJob()),
	}, nil
}

func (h queueHandler) PeekJobs(ctx context.Context, req *conclavev1.PeekJobsRequest) (*conclavev1.PeekJobsResponse, error) {
	err := asked(req, func(c *check) {
		c.name("queue", req.GetQueue())
		known(c, "state", req.GetState(), conclavev1.JobState_name)
		c.page("limit", req.GetLimit())
	})
	if err != nil {
		return nil, err
	}
	state := req.GetState()
	if state == conclavev1.JobState_JOB_STATE_UNSPECIFIED {
		state = conclavev1.JobState_JOB_STATE_READY
	}
	answer, err := h.query(ctx, req.GetNamespace(), linearizable, &queryv1.Query{Body: &queryv1.Query_PeekJobs{
		PeekJobs: &queryv1.PeekJobs{
			Queue:         req.GetQueue(),
			State:         logv1.JobState(state),
			AfterJobId:    req.GetAfterJobId(),
			AfterPriority: req.GetAfterPriority(),
			Limit:         pageSize(req.GetLimit()),
		},
	}})
	if err != nil {
		return nil, err
	}
	page := answer.GetPeekJobs()
	return &conclavev1.PeekJobsResponse{
		Revision: answer.GetRevision(),
		Jobs:     translate.Each(page.GetJobs(), translate.Job),
		More:     page.GetMore(),
	}, nil
}

func (h queueHandler) GetQueue(ctx context.Context, req *conclavev1.GetQueueRequest) (*conclavev1.GetQueueResponse, error) {
	if err := asked(req, func(c *check) { c.name("queue", req.GetQueue()) }); err != nil {
		return nil, err
	}
	answer, err := h.query(ctx, req.GetNamespace(), linearizable, &queryv1.Query{Body: &queryv1.Query_GetQueue{
		GetQueue: &queryv1.GetQueue{Queue: req.GetQueue()},
	}})
	if err != nil {
		return nil, err
	}
	return &conclavev1.GetQueueResponse{
		Revision: answer.GetRevision(),
		Stats:    translate.QueueStats(answer.GetGetQueue().GetStats()),
	}, nil
}

func (h queueHandler) ListQueues(ctx context.Context, req *conclavev1.ListQueuesRequest) (*conclavev1.ListQueuesResponse, error) {
	if err := asked(req, func(c *check) { c.listing(req) }); err != nil {
		return nil, err
	}
	answer, err := h.query(ctx, req.GetNamespace(), linearizable, &queryv1.Query{Body: &queryv1.Query_ListQueues{
		ListQueues: &queryv1.ListQueues{Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit())},
	}})
	if err != nil {
		return nil, err
	}
	page := answer.GetListQueues()
	return &conclavev1.ListQueuesResponse{
		Revision: answer.GetRevision(),
		Queues:   translate.Each(page.GetQueues(), translate.QueueStats),
		More:     page.GetMore(),
	}, nil
}
