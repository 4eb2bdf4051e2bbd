package conclave

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// JobOutcome is how a job has ended.
type JobOutcome string

// The outcomes of a job.
const (
	OutcomeDone JobOutcome = "done"
	// OutcomeDead means that the job has used all its attempts, or was buried. It can still be kicked.
	OutcomeDead JobOutcome = "dead"
	// OutcomeCanceled means that the job was canceled or purged, or that its queue was deleted.
	OutcomeCanceled JobOutcome = "canceled"
	// OutcomeUnknown means that the job never existed, or that the queue no longer has its outcome.
	OutcomeUnknown JobOutcome = "unknown"
)

var jobOutcomes = map[conclavev1.JobOutcome]JobOutcome{
	conclavev1.JobOutcome_JOB_OUTCOME_DONE:     OutcomeDone,
	conclavev1.JobOutcome_JOB_OUTCOME_DEAD:     OutcomeDead,
	conclavev1.JobOutcome_JOB_OUTCOME_CANCELED: OutcomeCanceled,
}

// ResultLoss is why the result of a done job is not available.
type ResultLoss string

// The ways to lose a result.
const (
	ResultDropped ResultLoss = "dropped"
	ResultExpired ResultLoss = "expired"
)

var resultLosses = map[conclavev1.ResultLoss]ResultLoss{
	conclavev1.ResultLoss_RESULT_LOSS_DROPPED: ResultDropped,
	conclavev1.ResultLoss_RESULT_LOSS_EXPIRED: ResultExpired,
}

// JobEnd is the result of waiting for a job.
type JobEnd struct {
	// ID is 0 if no job is known to have had the deduplication ID.
	ID      JobID
	Outcome JobOutcome
	// Result is the result of a done job. It is also empty if the result is lost, so use ReadResult.
	Result []byte
	// Error is the last error of a dead job, or the reason of a cancellation.
	Error string
	// Job is nil if the queue has removed the job.
	Job *JobInfo
	// ResultLoss is empty unless the job had a result that is not available.
	ResultLoss ResultLoss
}

// ReadResult returns the result, which is empty if the job had none, or ErrResultDropped or ErrResultExpired.
func (e *JobEnd) ReadResult() ([]byte, error) {
	switch op := "read the result of job " + e.ID.String(); e.ResultLoss {
	case ResultDropped:
		return nil, &Error{Op: op, Reason: fault.ResultDropped, Message: "it was dropped at a disk limit or size quota; free space before you run the job again"}
	case ResultExpired:
		return nil, &Error{Op: op, Reason: fault.ResultExpired, Message: "it has expired; read results sooner, or retain jobs for longer"}
	}
	return e.Result, nil
}

// JobWaitOption configures WaitByDedup. Option: ExpectJob.
type JobWaitOption interface {
	applyWait(*conclavev1.WaitJobRequest)
}

type expectJob struct{}

func (expectJob) applyWait(req *conclavev1.WaitJobRequest) { req.Expect = true }

// ExpectJob also waits for the job to be enqueued, for example by an outbox relay. Without it, a job
// that has not arrived is unknown.
func ExpectJob() JobWaitOption { return expectJob{} }

// jobWait limits one request of a wait. Without a session, only a missing response reveals a silent node.
const jobWait = 5 * time.Second

// Wait blocks until a job has ended or ctx is done, and continues across failovers. A job that did not
// succeed is not an error, so check the outcome. It requires the queue's read permission.
func (q *Queue) Wait(ctx context.Context, id JobID) (*JobEnd, error) {
	end, err := q.await(ctx, &conclavev1.WaitJobRequest{JobId: uint64(id), Wait: durationpb.New(jobWait)})
	return end, withOp(err, "wait for job %d of %q", id, q.name)
}

// WaitByDedup is Wait for the unfinished job with a deduplication ID or, without one, the last that had it.
func (q *Queue) WaitByDedup(ctx context.Context, dedupID string, opts ...JobWaitOption) (*JobEnd, error) {
	// The first request does not wait. It finds the job, so that no retry follows a later one with this ID.
	req := &conclavev1.WaitJobRequest{DedupId: dedupID}
	for _, opt := range opts {
		opt.applyWait(req)
	}
	end, err := q.await(ctx, req)
	return end, withOp(err, "wait for job %q of %q", dedupID, q.name)
}

func (q *Queue) await(ctx context.Context, req *conclavev1.WaitJobRequest) (*JobEnd, error) {
	for {
		req.Namespace, req.Queue = q.client.namespaceAddress(), q.name
		res, err := call.Wait(ctx, &call.Attempts{Client: q.client.calls, Effect: call.Reads, Waits: true, Limit: 2 * jobWait}, procedures.WaitJob, req)
		if err != nil {
			return nil, err
		}
		if res.GetOutcome() != conclavev1.JobOutcome_JOB_OUTCOME_PENDING {
			return jobEndFrom(res), nil
		}
		next := &conclavev1.WaitJobRequest{JobId: res.GetJobId(), Wait: durationpb.New(jobWait)}
		if next.JobId == 0 {
			next.DedupId, next.Expect = req.DedupId, true
		}
		req = next
	}
}

func jobEndFrom(res *conclavev1.WaitJobResponse) *JobEnd {
	end := &JobEnd{ID: JobID(res.GetJobId()), Outcome: cmp.Or(jobOutcomes[res.GetOutcome()], OutcomeUnknown), Error: res.GetError()}
	end.ResultLoss = resultLosses[res.GetResultLoss()]
	if res.GetJob() != nil {
		end.Job = jobFrom(res.GetJob())
		end.Result = end.Job.Result
	}
	return end
}
