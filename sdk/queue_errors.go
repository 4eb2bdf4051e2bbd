package conclave

import (
	"context"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// KickByError makes the dead jobs with one last error ready, and returns how many. The last error is
// the reason of a job's last attempt or, without one, its outcome.
func (q *Queue) KickByError(ctx context.Context, lastError string, opts ...BulkOption) (int64, error) {
	kicked, err := q.eachDead(ctx, lastError, opts, func(ids []uint64) (int64, error) {
		req := &conclavev1.KickSelectedJobsRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, JobIds: ids, OnlyState: conclavev1.JobState_JOB_STATE_DEAD,
		}
		res, err := bulkStep(ctx, q.client, opts, procedures.KickSelectedJobs, req, &req.RequestId)
		return res.GetKicked(), err
	})
	return kicked, withOp(err, "kick jobs of %q", q.name)
}

// CancelByError removes the dead jobs with one last error, and returns how many.
func (q *Queue) CancelByError(ctx context.Context, lastError, reason string, opts ...BulkOption) (int64, error) {
	canceled, err := q.eachDead(ctx, lastError, opts, func(ids []uint64) (int64, error) {
		req := &conclavev1.CancelJobsRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, JobIds: ids, Reason: reason, OnlyState: conclavev1.JobState_JOB_STATE_DEAD,
		}
		res, err := bulkStep(ctx, q.client, opts, procedures.CancelJobs, req, &req.RequestId)
		return res.GetCanceled(), err
	})
	return canceled, withOp(err, "cancel jobs of %q", q.name)
}

// eachDead calls change for each page of the dead jobs with an error, and adds up its results. The
// pages descend by ID, so a job that dies again meanwhile is not visited twice.
func (q *Queue) eachDead(ctx context.Context, lastError string, opts []BulkOption, change func(ids []uint64) (int64, error)) (total int64, _ error) {
	for after := (*conclavev1.JobPosition)(nil); ; {
		step, cancel := stepContext(ctx, opts)
		page, err := read(step, q.client, procedures.SearchJobs, &conclavev1.SearchJobsRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, State: conclavev1.JobState_JOB_STATE_DEAD,
			Error: &lastError, After: after, Limit: maxJobsPerCall,
		})
		cancel()
		if len(page.GetJobs()) > 0 {
			var changed int64
			changed, err = change(each(page.GetJobs(), (*conclavev1.Job).GetJobId))
			total += changed
		}
		if after = page.GetNext(); err != nil || after == nil {
			return total, err
		}
	}
}
