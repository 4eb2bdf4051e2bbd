package worker

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// errHandlerExited is the failure of a handler that called runtime.Goexit.
var errHandlerExited = errors.New("the handler's goroutine exited")

// Handler processes a job. Package conclave documents the meaning of its result.
type Handler func(ctx context.Context, job *Job) error

// Later returns the error with which a Handler postpones its job.
func Later(d time.Duration, err error) error { return &verdict{err: err, later: d} }

// Bury returns the error with which a Handler marks its job as dead.
func Bury(err error) error { return &verdict{err: err, dead: true} }

// verdict is an error that says what becomes of a job.
type verdict struct {
	err   error
	dead  bool
	later time.Duration
}

func (v *verdict) Error() string {
	switch {
	case v.err != nil:
		return v.err.Error()
	case v.dead:
		return "buried"
	}
	return "later"
}

func (v *verdict) Unwrap() error { return v.err }

// Work runs handle for each job, up to n at a time, until ctx ends. Running handlers then have grace to finish.
func (w *Worker) Work(ctx context.Context, n int, cfg Options, grace time.Duration, handle Handler) error {
	work, fail := context.WithCancelCause(ctx)
	life, stop := grant.WithGrace(work, grace, w.session.stopping)
	defer stop()

	p := newHandlerPool(w, n, cfg, work, life, fail, handle)
	defer p.stop()
	for work.Err() == nil {
		if free := reserve(work, p.busy); free > 0 {
			jobs, err := w.Claim(work, free, p.cfg)
			if p.start(jobs, free); err != nil {
				fail(err)
			}
		}
	}
	fail(nil)
	if ctx.Err() != nil {
		return w.ended()
	}
	return context.Cause(work)
}

// ended returns nil after the context of Work has ended, unless the session was lost or has expired.
func (w *Worker) ended() error {
	if err := w.session.lease.Err(); fault.Is(err, fault.SessionLost, fault.SessionExpired) {
		return err
	}
	return nil
}

// reserve waits until a handler is free, and reserves as many as one claim can serve. It returns
// the number of reserved slots, or 0 if ctx has ended.
func reserve(ctx context.Context, busy chan struct{}) (free int) {
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return 0
	}
	for free = 1; free < jobs.MaxPerCall; free++ {
		select {
		case busy <- struct{}{}:
		default:
			return free
		}
	}
	return free
}

// do runs a handler and reports its outcome. work is the context of Work, and life ends
// the grace period later. If do returns true, the handler has succeeded, and the caller acks the job.
func (j *Job) do(work, life context.Context, handle Handler) (ack bool) {
	ctx, stop := grant.Within(life, j.ctx)
	failure, started := errHandlerExited, false
	defer func() {
		stop()
		if !started {
			j.worker.session.giveBack([]*Job{j}, tooLate)
			return
		}
		if life.Err() != nil { // the handler may have returned before its work was done
			failure = j.worker.session.stopping
		}
		if ack = failure == nil && j.ctx.Err() == nil && !j.isFinished(); ack {
			return
		}
		stopped := life.Err() != nil || work.Err() != nil && errors.Is(failure, work.Err())
		if err := j.conclude(context.WithoutCancel(life), failure, stopped); err != nil {
			j.worker.session.warnOfJob(outcomeLost, j.worker.name, j.id, err)
		}
		j.attemptEnded(failure)
	}()
	_ = grant.Under(func() { // its error is the cause of j.ctx, which conclude reads
		j.mu.Lock()
		j.started, j.work, started = true, work, true
		j.mu.Unlock()
		failure = j.handle(ctx, handle)
	}, j.block())
	return false
}

// conclude finishes a job according to its handler's error, unless the job waits for an ack. stopped reports whether the handler
// was interrupted because the worker stops.
func (j *Job) conclude(ctx context.Context, failure error, stopped bool) (err error) {
	if j.isFinished() {
		return nil // the handler has reported the outcome
	}
	if j.ctx.Err() != nil {
		cause := context.Cause(j.ctx)
		if errors.Is(cause, fault.ErrReleased) || failure != nil && fault.Is(cause, fault.Broken, fault.SessionClosed, fault.Closed) {
			return nil // finished in a transaction, or interrupted on purpose
		}
		return cause
	}
	ctx, stop := j.worker.reporting(ctx)
	defer stop()
	nack := func(fields *conclavev1.NackJobRequest) error { return j.during("nack", j.Nack(ctx, fields)) }
	said, told := errors.AsType[*verdict](failure)
	reason := fmt.Sprint(failure) // survives an Error method that panics
	switch {
	case told && said.dead:
		err = j.during("bury", j.Bury(ctx, reason, stackOf(said.err)))
	case told:
		err = nack(&conclavev1.NackJobRequest{NotFailed: true, Delay: jobs.RetryDelay(said.later), Reason: jobs.Clip(reason)})
	case stopped:
		err = j.recorded(Returned, nack(&conclavev1.NackJobRequest{NotFailed: true, Reason: "the worker stopped"}))
	default:
		err = nack(&conclavev1.NackJobRequest{Reason: jobs.Clip(reason), Stack: jobs.ClipStack(stackOf(failure))})
	}
	if !j.isFinished() {
		j.end() // the outcome was rejected; without extensions, the job runs again
	}
	return err
}

// during names the call that has failed, for the log. It returns nil if err is nil.
func (j *Job) during(verb string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s job %d of %q: %w", verb, j.id, j.worker.name, err)
}

// reporting returns the context for reporting the outcome of a job.
func (w *Worker) reporting(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, grant.ReleaseTimeout)
	ctx, leave := grant.Within(ctx, w.session.lease.Ctx) // a lost claim cannot be finished
	return ctx, func() {
		leave()
		cancel()
	}
}

// panicked is the failure of a handler that panicked.
type panicked struct{ message, stack string }

func (p *panicked) Error() string { return p.message }

// stackOf returns the stack trace of a panic, or the stack trace that an error prints with %+v.
func stackOf(failure error) string {
	if p, ok := errors.AsType[*panicked](failure); ok {
		return p.stack
	}
	if verbose := fmt.Sprintf("%+v", failure); verbose != fmt.Sprint(failure) {
		return verbose
	}
	return ""
}

// handle calls a handler, and returns a panic as an error.
func (j *Job) handle(ctx context.Context, handle Handler) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = &panicked{fmt.Sprintf("panic: %v%s", cause, fault.Callers()), string(debug.Stack())}
			j.worker.session.calls.Log.Error("a handler panicked", "queue", j.worker.name, "job", j.id, "error", err)
		}
	}()
	return handle(ctx, j)
}
