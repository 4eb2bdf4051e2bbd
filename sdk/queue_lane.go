package conclave

import (
	"context"
	"iter"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Lane counts the jobs of a lane. The name is empty for the jobs without one.
type Lane struct {
	Name           string
	Ready, Claimed int64
	Paused         bool
}

// Lanes iterates over the lanes that are paused or have a ready or claimed job, in order of name. It
// fetches one page at a time.
func (q *Queue) Lanes(ctx context.Context) iter.Seq2[Lane, error] {
	return pages(ctx, q.client, procedures.ListLanes, func(last *conclavev1.Lane) *conclavev1.ListLanesRequest {
		return &conclavev1.ListLanesRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, After: last.GetLane(), Limit: pageSize}
	}, (*conclavev1.ListLanesResponse).GetLanes, func(l *conclavev1.Lane) Lane {
		return Lane{l.GetLane(), l.GetReady(), l.GetClaimed(), l.GetPaused()}
	}, "list the lanes of %q", q.name)
}

// PauseLane stops the claims of one lane until ResumeLane. Its running jobs continue. The queue must exist.
func (q *Queue) PauseLane(ctx context.Context, lane string) error {
	req := &conclavev1.PauseLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane}
	_, err := mutate(ctx, q.client, procedures.PauseLane, req, &req.RequestId)
	return withOp(err, "pause lane %q of %q", lane, q.name)
}

// ResumeLane ends the pause of a lane, and does nothing without one.
func (q *Queue) ResumeLane(ctx context.Context, lane string) error {
	req := &conclavev1.ResumeLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane}
	_, err := mutate(ctx, q.client, procedures.ResumeLane, req, &req.RequestId)
	return withOp(err, "resume lane %q of %q", lane, q.name)
}

// PurgeLane is Purge for one lane. It reads all jobs of the queue.
func (q *Queue) PurgeLane(ctx context.Context, lane, reason string, opts ...BulkOption) (removed int64, err error) {
	for cursor := (*conclavev1.JobCursor)(nil); ; {
		req := &conclavev1.PurgeLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane, Reason: reason, Cursor: cursor}
		res, err := bulkStep(ctx, q.client, opts, procedures.PurgeLane, req, &req.RequestId)
		removed += res.GetRemoved()
		if cursor = res.GetCursor(); err != nil || cursor == nil {
			return removed, withOp(err, "purge lane %q of %q", lane, q.name)
		}
	}
}
