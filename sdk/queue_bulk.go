package conclave

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// BulkOption configures an operation on many jobs or counters. Option: WithStepTimeout.
//
// Such an operation takes one commit for each 1000 jobs, and does not affect jobs that are
// enqueued after it began. After an error, its result counts the steps known to have succeeded,
// and it is safe to repeat.
type BulkOption interface {
	applyBulk(*bulkConfig)
}

type bulkConfig struct{ stepTimeout time.Duration }

type stepTimeout time.Duration

func (d stepTimeout) applyBulk(cfg *bulkConfig) { cfg.stepTimeout = time.Duration(d) }

// WithStepTimeout limits each step of an operation on many jobs, whose total time depends on
// their number. Default: only the context limits the operation.
func WithStepTimeout(d time.Duration) BulkOption { return stepTimeout(d) }

// bulkStep sends one step of a bulk operation.
func bulkStep[Req, Res procedures.Message](ctx context.Context, c *Client, opts []BulkOption, m procedures.Procedure[Req, Res], req Req, slot **conclavev1.RequestId) (Res, error) {
	ctx, cancel := stepContext(ctx, opts)
	defer cancel()
	return call.Mutate(ctx, c.calls, m, req, slot)
}

// stepContext returns the context for one step of a bulk operation.
func stepContext(ctx context.Context, opts []BulkOption) (context.Context, context.CancelFunc) {
	var cfg bulkConfig
	for _, opt := range opts {
		opt.applyBulk(&cfg)
	}
	if cfg.stepTimeout > 0 {
		return context.WithTimeout(ctx, cfg.stepTimeout)
	}
	return ctx, func() {}
}

// KickByState makes the jobs in the state JobDead or JobDelayed ready, and returns how many. It
// kicks at most limit jobs, unless limit is 0. A dead job gets all its attempts back.
func (q *Queue) KickByState(ctx context.Context, state JobState, limit int, opts ...BulkOption) (kicked int64, err error) {
	if limit < 0 {
		return 0, invalidf("kick jobs of %q: the limit must be 0 (for all) or more, not %d", q.name, limit)
	}
	for cursor := (*conclavev1.JobCursor)(nil); ; {
		req := &conclavev1.KickSelectedJobsRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, State: conclavev1.JobState(state), Cursor: cursor,
		}
		if limit > 0 {
			req.Limit = int32(min(int64(limit)-kicked, jobs.MaxPerCall))
		}
		res, err := bulkStep(ctx, q.client, opts, procedures.KickSelectedJobs, req, &req.RequestId)
		kicked += res.GetKicked()
		if cursor = res.GetCursor(); err != nil || cursor == nil || limit > 0 && kicked >= int64(limit) {
			return kicked, withOp(err, "kick jobs of %q", q.name)
		}
	}
}

// KickJobs makes the listed jobs ready. It skips those that do not exist or are neither dead nor
// delayed, and returns their IDs.
func (q *Queue) KickJobs(ctx context.Context, ids []JobID, opts ...BulkOption) (kicked int64, skipped []JobID, err error) {
	return q.kickListed(ctx, ids, 0, opts)
}

// KickClaimedJobs takes the listed jobs from their workers, for example because their handlers hang,
// and makes them ready without counting the attempt. Their contexts end, but another worker may start
// them first. It skips those that are not claimed, and returns their IDs.
func (q *Queue) KickClaimedJobs(ctx context.Context, ids []JobID, opts ...BulkOption) (kicked int64, skipped []JobID, err error) {
	return q.kickListed(ctx, ids, JobClaimed, opts)
}

func (q *Queue) kickListed(ctx context.Context, ids []JobID, only JobState, opts []BulkOption) (kicked int64, skipped []JobID, err error) {
	for _, part := range idParts(ids) {
		req := &conclavev1.KickSelectedJobsRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, JobIds: part, OnlyState: conclavev1.JobState(only)}
		res, err := bulkStep(ctx, q.client, opts, procedures.KickSelectedJobs, req, &req.RequestId)
		if err != nil {
			return kicked, skipped, withOp(err, "kick jobs of %q", q.name)
		}
		kicked, skipped = kicked+res.GetKicked(), appendIDs(skipped, res.GetSkippedJobIds())
	}
	return kicked, skipped, nil
}

// CancelJobs removes the listed jobs, as Cancel does. It skips those that do not exist, and
// returns their IDs.
func (q *Queue) CancelJobs(ctx context.Context, ids []JobID, reason string, opts ...BulkOption) (canceled int64, skipped []JobID, err error) {
	// The newest go first, so that a step does not unblock a job that a later one is to cancel.
	for _, part := range slices.Backward(idParts(ids)) {
		req := &conclavev1.CancelJobsRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, JobIds: part, Reason: reason}
		res, err := bulkStep(ctx, q.client, opts, procedures.CancelJobs, req, &req.RequestId)
		if err != nil {
			return canceled, skipped, withOp(err, "cancel jobs of %q", q.name)
		}
		canceled, skipped = canceled+res.GetCanceled(), appendIDs(skipped, res.GetSkippedJobIds())
	}
	return canceled, skipped, nil
}

// idParts sorts IDs, removes duplicates and splits them into requests.
func idParts(ids []JobID) [][]uint64 {
	numbers := each(ids, func(id JobID) uint64 { return uint64(id) })
	slices.Sort(numbers)
	return slices.Collect(slices.Chunk(slices.Compact(numbers), jobs.MaxPerCall))
}

func appendIDs(to []JobID, ids []uint64) []JobID {
	for _, id := range ids {
		to = append(to, JobID(id))
	}
	return to
}

// CancelByState removes the jobs in one state, as Cancel does, and returns how many.
func (q *Queue) CancelByState(ctx context.Context, state JobState, reason string, opts ...BulkOption) (int64, error) {
	if _, known := jobStates[state]; !known { // the service takes state 0 for all
		return 0, invalidf("cancel jobs of %q: unknown job state %d", q.name, state)
	}
	removed, err := q.purge(ctx, state, reason, opts)
	return removed, withOp(err, "remove the %s jobs of %q", state, q.name)
}

// Purge removes all jobs that are not claimed, and returns how many. Workers finish the jobs
// that they have. The reason is for the audit log.
func (q *Queue) Purge(ctx context.Context, reason string, opts ...BulkOption) (int64, error) {
	removed, err := q.purge(ctx, 0, reason, opts)
	return removed, withOp(err, "purge %q", q.name)
}

func (q *Queue) purge(ctx context.Context, state JobState, reason string, opts []BulkOption) (removed int64, err error) {
	for cursor := (*conclavev1.JobCursor)(nil); ; {
		req := &conclavev1.PurgeQueueRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, State: conclavev1.JobState(state), Reason: reason, Cursor: cursor,
		}
		res, err := bulkStep(ctx, q.client, opts, procedures.PurgeQueue, req, &req.RequestId)
		removed += res.GetRemoved()
		if cursor = res.GetCursor(); err != nil || cursor == nil {
			return removed, err
		}
	}
}

// QueueDeletion is the result of Queue.Delete.
type QueueDeletion struct {
	// Removed is the number of jobs removed.
	Removed int64
	// NewJobs were enqueued during the deletion, and WaitingWorkers wait for the next job. The
	// queue still exists unless both are 0.
	NewJobs, WaitingWorkers int64
}

// Delete removes all jobs and then the queue with its statistics. The contexts of claimed jobs end
// with ErrBroken and the reason. The next job creates the queue again, and its ID is higher than
// all earlier ones.
func (q *Queue) Delete(ctx context.Context, reason string, opts ...BulkOption) (QueueDeletion, error) {
	var removed int64
	for cursor := (*conclavev1.JobCursor)(nil); ; {
		req := &conclavev1.DeleteQueueRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Reason: reason, Cursor: cursor}
		res, err := bulkStep(ctx, q.client, opts, procedures.DeleteQueue, req, &req.RequestId)
		removed += res.GetRemoved()
		if cursor = res.GetCursor(); err != nil || cursor == nil {
			return QueueDeletion{removed, res.GetNewJobs(), res.GetWaitingWorkers()}, withOp(err, "delete queue %q", q.name)
		}
	}
}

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
		page, err := call.Read(step, q.client.calls, procedures.SearchJobs, &conclavev1.SearchJobsRequest{
			Namespace: q.client.namespaceAddress(), Queue: q.name, State: conclavev1.JobState_JOB_STATE_DEAD,
			Error: &lastError, After: after, Limit: jobs.MaxPerCall,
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
