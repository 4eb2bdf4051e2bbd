package worker

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// Outcome is how the attempt of a job has ended.
type Outcome int

// The service stores the outcomes from Done to Returned.
const (
	unfinished Outcome = iota
	Done
	Failed
	Postponed
	Buried
	Returned // because the worker stops
	TimedOut
	Lost
)

const outcomeLost = "job: recording the outcome failed; the job may run again"

// Ack finishes the job. result may be nil.
func (j *Job) Ack(ctx context.Context, result *conclavev1.Value) error {
	return j.finish(ctx, false, j.sendAck(result))
}

// AckAndClaim is Ack, but also claims the next job in the same commit. next is nil if no job is ready.
func (j *Job) AckAndClaim(ctx context.Context, result *conclavev1.Value, cfg Options) (next *Job, err error) {
	got := j.worker.ackAndClaim(ctx, []*Job{j}, demand{slots: 1}, cfg, result)
	if len(got.jobs) > 0 {
		next = got.jobs[0]
	}
	return next, got.errs[0]
}

func (j *Job) ackRequest(result *conclavev1.Value) *conclavev1.AckJobRequest {
	return &conclavev1.AckJobRequest{Queue: j.worker.name, JobId: j.id, Receipt: j.receipt, Result: result}
}

func (j *Job) sendAck(result *conclavev1.Value) func(context.Context, *call.RequestID) error {
	return func(ctx context.Context, id *call.RequestID) error {
		c, req := j.worker.session.calls, j.ackRequest(result)
		req.Namespace = c.NamespaceAddress()
		_, err := call.MutateAs(ctx, c, id, procedures.AckJob, req, &req.RequestId)
		return j.recorded(Done, err)
	}
}

// Nack returns the job to its queue. It adds the job's identity to a copy of fields.
func (j *Job) Nack(ctx context.Context, fields *conclavev1.NackJobRequest) error {
	c := j.worker.session.calls
	return j.finish(ctx, true, func(ctx context.Context, id *call.RequestID) error {
		req := proto.CloneOf(fields)
		req.Namespace, req.Queue, req.JobId, req.Receipt = c.NamespaceAddress(), j.worker.name, j.id, j.receipt
		_, err := call.MutateAs(ctx, c, id, procedures.NackJob, req, &req.RequestId)
		return j.recorded(nackOutcome(req), err)
	})
}

// Bury moves the job to the dead-letter state.
func (j *Job) Bury(ctx context.Context, reason, stack string) error {
	c := j.worker.session.calls
	return j.finish(ctx, true, func(ctx context.Context, id *call.RequestID) error {
		req := &conclavev1.BuryJobRequest{
			Namespace: c.NamespaceAddress(),
			Queue:     j.worker.name,
			JobId:     j.id,
			Receipt:   j.receipt,
			Reason:    jobs.Clip(reason),
			Stack:     jobs.ClipStack(stack),
		}
		_, err := call.MutateAs(ctx, c, id, procedures.BuryJob, req, &req.RequestId)
		return j.recorded(Buried, err)
	})
}

// Committed drops a job that op, the ack or nack in a committed transaction, has finished.
func (j *Job) Committed(op *conclavev1.TxnOp) {
	outcome := Done
	if nack := op.GetNackJob(); nack != nil {
		outcome = nackOutcome(nack)
	}
	j.endAs(outcome)
}

// finish ends the claim. endFirst cancels the job's context before the service
// can give the job to another worker.
func (j *Job) finish(ctx context.Context, endFirst bool, send func(ctx context.Context, id *call.RequestID) error) error {
	if err := j.beginFinish(); err != nil {
		return err
	}
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	return j.sendOutcome(ctx, endFirst, send)
}

// beginFinish gives the caller the sole right to report the job's outcome.
func (j *Job) beginFinish() error {
	if j.ctx.Err() != nil {
		return context.Cause(j.ctx)
	}
	if !j.setFinished(true) {
		return j.worker.session.calls.Errors.New(fault.Released, "the job is already finished")
	}
	return nil
}

// sendOutcome is finish after beginFinish.
func (j *Job) sendOutcome(ctx context.Context, endFirst bool, send func(ctx context.Context, id *call.RequestID) error) error {
	if endFirst {
		j.end()
	}
	s := j.worker.session
	defer j.Finishing()()
	id := s.calls.QuickIDs.Begin()
	err := send(ctx, id)
	switch {
	case err == nil:
		j.end()
	case ctx.Err() != nil:
		j.Finishing() // until j.end
		s.report(func(ctx context.Context) {
			defer id.End()
			defer j.end()
			if err := send(ctx, id); err != nil {
				s.warnOfJob(outcomeLost, j.worker.name, j.id, err)
			}
		})
		return err
	case isGone(err):
		j.lose(err)
	default:
		// The service refused an argument, so another call may succeed.
		j.setFinished(endFirst)
	}
	id.End()
	return err
}

// setFinished reports whether the flag has changed.
func (j *Job) setFinished(finished bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	changed := j.finished != finished
	j.finished = finished
	return changed
}

func (j *Job) isFinished() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.finished
}

// Finishing announces a request that ends the claim; see grant.Table.Intend.
func (j *Job) Finishing() (done func()) {
	return j.worker.session.lease.Grants.Intend(j.grant, grant.Finishing)
}

// endAs drops a job whose outcome the service has stored.
func (j *Job) endAs(outcome Outcome) {
	_ = j.recorded(outcome, nil) // the result is the nil error that it was given
	j.end()
}

// end drops a job that the session has finished or returned.
func (j *Job) end() {
	j.worker.session.keeper.remove(j)
	j.grant.End(fault.ErrReleased)
	j.deadline.Stop(fault.ErrReleased)
}

// Observe sets the function that is told how the handler's attempt ends.
func (j *Job) Observe(end func(Outcome, error)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.observed = end
}

// recorded notes the outcome that the service has stored, unless err reports a failure. It returns err.
func (j *Job) recorded(outcome Outcome, err error) error {
	if err == nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.outcome = outcome
	}
	return err
}

// attemptEnded reports the end of a handler's attempt. Without a stored outcome, the job was lost.
func (j *Job) attemptEnded(failure error) {
	j.mu.Lock()
	end, outcome := j.observed, j.outcome
	j.mu.Unlock()
	switch {
	case end == nil:
	case outcome == Done:
		end(outcome, nil)
	case outcome != unfinished:
		end(outcome, failure)
	case errors.Is(context.Cause(j.ctx), fault.ErrJobTimeout):
		end(TimedOut, context.Cause(j.ctx))
	default:
		end(Lost, cmp.Or(failure, context.Cause(j.ctx)))
	}
}

// nackOutcome returns the outcome of a job that is returned with a request.
func nackOutcome(req *conclavev1.NackJobRequest) Outcome {
	if req.GetNotFailed() {
		return Postponed
	}
	return Failed
}
