package worker

import (
	"context"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// Job is the claim of one job.
type Job struct {
	// Claimed is the job as the service has sent it. It must not be changed.
	Claimed *conclavev1.ClaimedJob

	id       uint64
	receipt  int64
	priority int32
	size     int // of the body

	worker   *Worker
	grant    *grant.Grant
	deadline *grant.Deadline // of the claim
	ctx      context.Context
	claimFor time.Duration
	position int // in the response to its claim

	mu       sync.Mutex           // protects the fields below
	finished bool                 // whether an outcome is stored, or is being sent
	started  bool                 // whether the application is known to work on the job
	work     context.Context      // of the Work call that runs the job, if any
	rejected error                // the error of the last extension
	outcome  Outcome              // the outcome that the service has stored, if any
	observed func(Outcome, error) // ends the observed attempt, if an observer has begun it
}

// newJob records a claim that was requested at sent.
func newJob(w *Worker, claimed *conclavev1.ClaimedJob, position int, granted *grant.Grant, sent grant.Stamp, claimFor time.Duration, confirmLater bool) *Job {
	s := w.session
	j := &Job{
		Claimed:  claimed,
		id:       claimed.GetJobId(),
		receipt:  claimed.GetReceipt(),
		priority: claimed.GetPriority(),
		size:     len(claimed.GetBody().GetBytes()) + len(claimed.GetBody().GetText()),
		worker:   w,
		grant:    granted,
		claimFor: claimFor,
		position: position,
	}
	j.deadline, j.ctx = grant.NewDeadline(j.grant.Ctx, sent, claimFor, s.lease.Deadline.Grace, j.expired)
	extendIn := j.extendIn()
	if confirmLater {
		extendIn = min(extendIn, confirmAfter)
	}
	if limit := claimed.GetTimeout().AsDuration(); limit > 0 {
		j.limitTo(limit) // the loss stream may be slow or unavailable
	}
	s.keeper.add(j, extendIn)
	return j
}

// limitTo ends the job after its time limit: by a timer, and whenever its context is checked.
func (j *Job) limitTo(limit time.Duration) {
	claim, received := j.ctx, j.deadline.Now()
	j.ctx = grant.Live(claim, func() {
		if claim.Err() == nil && received.Age() >= limit {
			j.timeOut()
		}
	})
	timer := time.AfterFunc(limit, j.timeOut)
	context.AfterFunc(claim, func() { timer.Stop() })
}

// Context returns the context that ends with the claim.
func (j *Job) Context() context.Context { return j.ctx }

// timeOut ends a job whose attempt the service has ended.
func (j *Job) timeOut() {
	if !j.isFinished() {
		j.lose(j.worker.session.calls.Errors.Of(grant.TimedOut(j.receipt)))
	}
}

func (j *Job) lose(cause error) {
	j.worker.session.keeper.remove(j)
	j.worker.session.lease.Grants.Lose(j.grant.Key, cause)
}

// Start records that the application works on the job.
func (j *Job) Start() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.started = true
}

// progress returns whether the job is known to be started, and the context of its Work call.
func (j *Job) progress() (started bool, work context.Context) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.started, j.work
}

// isGone reports whether err means that the claim has ended.
func isGone(err error) bool {
	return fault.Is(err, fault.StaleReceipt, fault.JobNotFound, fault.WrongState, "QUEUE_NOT_FOUND")
}

func (j *Job) block() *grant.Block { return j.grant.NewClaimBlock(j.ctx, j.deadline) }

// IsStale extends the claim, and reports whether the claim has ended.
func (j *Job) IsStale(ctx context.Context) bool {
	return isGone(j.Extend(ctx, "")) || j.ctx.Err() != nil
}

// Left returns how long the claim lasts without another extension.
func (j *Job) Left() time.Duration { return j.deadline.Left() }
