package conclave

import (
	"context"
	"log/slog"

	"github.com/conclavehq/conclave/internal/procedures"
)

// EnqueueUnique adds a job with a dedup ID, like Enqueue with WithDedup. If an
// unfinished job has that ID, nothing is added: it returns that job as existing.
// A job that is JobDead keeps its ID until KickJob or Cancel.
func (q *Queue) EnqueueUnique(ctx context.Context, dedupID string, body []byte, opts ...EnqueueOption) (id JobID, existing *JobInfo, err error) {
	if dedupID == "" {
		return 0, nil, withOp(invalid("the dedup ID is empty"), "enqueue in %q", q.name)
	}
	for {
		req := enqueueRequest(q.name, body, opts)
		q.client.jobHeaders.AddHeaders(ctx, req)
		req.Namespace, req.DedupId = q.client.namespaceAddress(), dedupID
		res, err := mutate(ctx, q.client, procedures.Enqueue, req, &req.RequestId)
		if err != nil {
			return 0, nil, withOp(err, "enqueue in %q", q.name)
		}
		id := JobID(res.GetJobId())
		if !res.GetDuplicate() {
			return id, nil, nil
		}
		existing, err := q.Get(ctx, id)
		if isReason(err, reasonJobNotFound) || err == nil && existing.State == JobDone {
			continue // it has finished meanwhile
		}
		return id, existing, err
	}
}

// warnIfDead logs that nothing was added because a dead job has the dedup ID.
func (q *Queue) warnIfDead(ctx context.Context, id JobID) {
	if !q.client.callerLog.Enabled(ctx, slog.LevelWarn) {
		return
	}
	if job, err := q.Get(ctx, id); err == nil && job.State == JobDead {
		q.client.callerLog.Warn("queue: nothing was added, because a dead-lettered job has the dedup ID; kick or cancel it",
			"queue", q.name, "job", id, "dedup", job.DedupID)
	}
}
