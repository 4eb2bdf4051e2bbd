package rpc

import (
	"context"
	"errors"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// jobSelector is a request that selects a job by its ID or its deduplication ID.
type jobSelector interface {
	GetQueue() string
	GetJobId() uint64
	GetDedupId() string
}

func (c *check) selectsJob(req jobSelector) {
	c.name("queue", req.GetQueue())
	switch {
	case req.GetDedupId() == "":
		c.jobID("job_id", req.GetJobId())
	case req.GetJobId() != 0:
		c.invalid("dedup_id", "cannot be combined with job_id")
	default:
		c.name("dedup_id", req.GetDedupId())
	}
}

// WaitJob needs no session and commits nothing, so a client can repeat it at any node (guarantee Q21).
func (h queueHandler) WaitJob(ctx context.Context, req *conclavev1.WaitJobRequest) (*conclavev1.WaitJobResponse, error) {
	err := asked(req, func(c *check) {
		c.selectsJob(req)
		c.wait(req.GetWait(), false)
		if req.GetExpect() && req.GetDedupId() == "" {
			c.invalid("expect", "requires dedup_id")
		}
	})
	if err != nil {
		return nil, err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	if req.GetWait().AsDuration() <= 0 {
		return h.jobOutcome(ctx, where, linearizable, req, 0)
	}
	return h.awaitJob(ctx, where, req)
}

func (h queueHandler) awaitJob(ctx context.Context, where api.Namespace, req *conclavev1.WaitJobRequest) (*conclavev1.WaitJobResponse, error) {
	ctx, done := h.edge.Waiting(ctx)
	defer done()
	ctx, released := h.whileLed(ctx, where.Shard)
	defer released()
	bounded, cancel := context.WithTimeout(ctx, req.GetWait().AsDuration())
	defer cancel()

	// The subscription precedes the query, so it has every end that the query does not show.
	sub, err := h.cluster.Subscribe(ctx, where.Shard, feed.Job(where.ID, req.GetQueue(), req.GetJobId(), req.GetDedupId()))
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	defer sub.Close()
	res, err := h.jobOutcome(ctx, where, linearizable, req, 0)
	for err == nil && res.GetOutcome() == conclavev1.JobOutcome_JOB_OUTCOME_PENDING {
		if err := streamlimit.MayWait(ctx); err != nil {
			return nil, err
		}
		var batch feed.Batch
		switch batch, err = sub.Next(bounded); {
		case err == nil:
			res, err = h.afterEnds(ctx, where, req, res, batch)
		case errors.Is(err, feed.ErrLagging), errors.Is(err, feed.ErrReset):
			res, err = h.jobOutcome(ctx, where, linearizable, req, res.GetJobId())
		case bounded.Err() != nil && ctx.Err() == nil:
			return res, nil
		default:
			return nil, apierror.Unanswered(ctx, err)
		}
	}
	return res, err
}

// afterEnds returns the outcome of a pending job after a batch of events.
func (h queueHandler) afterEnds(ctx context.Context, where api.Namespace, req *conclavev1.WaitJobRequest, pending *conclavev1.WaitJobResponse, batch feed.Batch) (*conclavev1.WaitJobResponse, error) {
	for _, event := range slices.Backward(batch.Events) {
		end := event.GetJobEnd()
		if event.GetRevision() <= pending.GetRevision() || pending.GetJobId() != 0 && end.GetJobId() != pending.GetJobId() {
			continue
		}
		res, err := h.jobOutcome(ctx, where, api.ReadOptions{Serializable: true, MinIndex: batch.Index}, req, end.GetJobId())
		// The event has the whole error, and the outcome even if the queue has been deleted.
		if outcome := conclavev1.JobOutcome(end.GetOutcome()); res.GetOutcome() == outcome || res.GetOutcome() == conclavev1.JobOutcome_JOB_OUTCOME_UNKNOWN {
			res.Outcome, res.Error = outcome, end.GetError()
		}
		return res, err
	}
	return pending, nil
}

// jobOutcome reads the outcome of the job with an ID or, with 0, of the one that the request selects.
func (h queueHandler) jobOutcome(ctx context.Context, where api.Namespace, read api.ReadOptions, req *conclavev1.WaitJobRequest, id uint64) (*conclavev1.WaitJobResponse, error) {
	query := &queryv1.GetJobOutcome{Queue: req.GetQueue(), JobId: id}
	if id == 0 {
		query.JobId, query.DedupId = req.GetJobId(), req.GetDedupId()
	}
	answer, err := h.ask(ctx, where, read, &queryv1.Query{Body: &queryv1.Query_GetJobOutcome{GetJobOutcome: query}})
	if err != nil {
		return nil, err
	}
	found := answer.GetGetJobOutcome()
	res := &conclavev1.WaitJobResponse{
		Revision: answer.GetRevision(), Outcome: conclavev1.JobOutcome(found.GetOutcome()),
		JobId: found.GetJobId(), Job: translate.Job(found.GetJob()), Error: found.GetError(),
		ResultLoss: conclavev1.ResultLoss(found.GetResultLoss()),
	}
	if res.JobId == 0 && req.GetExpect() {
		res.Outcome = conclavev1.JobOutcome_JOB_OUTCOME_PENDING
	}
	return res, nil
}
