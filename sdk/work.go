package conclave

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// graceToFinish is the default of FinishWithin.
const graceToFinish = 20 * time.Second

// errHandlerExited is the failure of a handler that called runtime.Goexit.
var errHandlerExited = errors.New("the handler's goroutine exited")

// errStopping is why a context ends that FinishWithin had made outlast another.
var errStopping = &Error{Reason: fault.Released, Message: "the worker is stopping, and its grace period is over"}

// Handler processes a job. Its result determines the job's outcome:
//
//   - nil: it is done.
//   - Later: it runs again after a while, and the attempt does not count.
//   - Bury: it moves to the dead-letter state.
//   - any other error, and a panic: it failed, with the error as reason. It is tried
//     again after its backoff, until its attempts are used up. The job keeps the stack
//     trace of a panic, or of an error that prints one with %+v.
//
// A handler may also finish the job itself, e.g. in a transaction with Job.OpAck. Its context
// ends when the job is lost, and it has to return then: another worker may get the job. A handler
// that still runs 2 s later is abandoned, and no longer counts against the limit of Work. One that has
// finished its job itself keeps its slot until it returns, or Work stops.
type Handler func(ctx context.Context, job *Job) error

// WorkOption configures Work. Option: FinishWithin.
type WorkOption interface {
	applyWork(*workConfig)
}

type workConfig struct{ grace time.Duration }

// Later returns an error that a Handler returns to retry its job after d, without counting the
// attempt. d is adjusted as by RetryIn. The history of the job shows err, which may be nil.
func Later(d time.Duration, err error) error { return &verdict{err: err, later: d} }

// Bury returns an error with which a Handler marks its job as dead, with err as the reason.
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

// Work runs handle for each job of the queue, up to n at a time, until ctx ends. It then claims no
// more jobs, and cancels the contexts of the handlers after a grace period; see FinishWithin. The job
// of a handler that returns after that goes back to the queue, and keeps its attempt, even if the handler
// returns nil. Work does not wait for abandoned handlers, whose claims expire.
//
// If handlers are faster than a commit, Work claims jobs ahead. Those wait for at most 200 ms, and keep their attempts
// if they never start.
//
// Work returns nil after ctx has ended. Otherwise it stops in the same way and returns why, for example
// ErrSessionLost or ErrHandlersAbandoned. An outcome that the service does not record is logged; see WithLogger.
func (w *Worker) Work(ctx context.Context, n int, handle Handler, opts ...WorkOption) error {
	if n < 1 {
		return invalidf("work on %q: requires at least 1 handler, not %d", w.name, n)
	}
	cfg := workConfig{grace: graceToFinish}
	for _, opt := range opts {
		opt.applyWork(&cfg)
	}
	work, fail := context.WithCancelCause(ctx)
	life, stop := grant.WithGrace(work, cfg.grace, errStopping)
	defer stop()

	p := newHandlerPool(w, n, work, life, fail, handle)
	defer p.stop()
	for work.Err() == nil {
		if free := reserve(work, p.busy); free > 0 {
			jobs, err := w.claim(work, free, p.cfg)
			if p.start(jobs, free); err != nil {
				fail(err)
			}
		}
	}
	fail(nil)
	if ctx.Err() != nil {
		return w.ended()
	}
	return withOp(context.Cause(work), "work on %q", w.name)
}

// ended returns nil after the context of Work has ended, unless that ended with the session.
func (w *Worker) ended() error {
	if err := w.session.lease.Err(); fault.Is(err, fault.SessionLost, fault.SessionExpired) {
		return withOp(err, "work on %q", w.name)
	}
	return nil
}

// reserve waits until a handler is free, and reserves as many as one claim can serve. It returns
// their number, 0 if ctx has ended.
func reserve(ctx context.Context, busy chan struct{}) (free int) {
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return 0
	}
	for free = 1; free < maxJobsPerCall; free++ {
		select {
		case busy <- struct{}{}:
		default:
			return free
		}
	}
	return free
}

// do runs a handler and reports its outcome. work is the context of Work, and life outlasts it by
// the time to finish. If do returns true, the handler has succeeded, and the caller acks the job.
func (j *Job) do(work, life context.Context, handle Handler) (ack bool) {
	ctx, stop := grant.Within(life, j.ctx)
	failure, started := errHandlerExited, false
	defer func() {
		stop()
		if !started {
			j.worker.session.giveBack([]*Job{j}, tooLate)
			return
		}
		if life.Err() != nil { // it may have returned early
			failure = errStopping
		}
		if ack = failure == nil && j.ctx.Err() == nil && !j.isFinished(); ack {
			return
		}
		stopped := life.Err() != nil || work.Err() != nil && errors.Is(failure, work.Err())
		if err := j.conclude(context.WithoutCancel(life), failure, stopped); err != nil {
			j.worker.client.warnOfJob(outcomeLost, j.worker.name, j.ID, err)
		}
		j.attemptEnded(failure)
	}()
	_ = grant.Under(func() { // the error is that of j.ctx
		j.mu.Lock()
		j.started, j.work, started = true, work, true
		j.mu.Unlock()
		failure = j.handle(j.observeAttempt(ctx), handle)
	}, j.block())
	return false
}

// conclude finishes a job according to its handler's error, unless do returns it for an ack. stopped reports whether the handler
// was interrupted because the worker stops.
func (j *Job) conclude(ctx context.Context, failure error, stopped bool) (err error) {
	if j.isFinished() {
		return nil // by the handler
	}
	if j.ctx.Err() != nil {
		cause := context.Cause(j.ctx)
		if errors.Is(cause, ErrReleased) || failure != nil && fault.Is(cause, fault.Broken, fault.SessionClosed, fault.Closed) {
			return nil // finished in a transaction, or interrupted on purpose
		}
		return cause
	}
	ctx, stop := j.worker.reporting(ctx)
	defer stop()
	said, told := errors.AsType[*verdict](failure)
	reason := fmt.Sprint(failure) // survives an Error method that panics
	switch {
	case told && said.dead:
		err = j.bury(ctx, reason, stackOf(said.err))
	case told:
		err = j.Nack(ctx, NotFailed(), RetryIn(said.later), WithReason(reason))
	case stopped:
		err = j.recorded(EndedReturned, j.Nack(ctx, NotFailed(), WithReason("the worker stopped")))
	default:
		err = j.Nack(ctx, WithReason(reason), WithStack(stackOf(failure)))
	}
	if !j.isFinished() {
		j.end() // the ack was rejected; without extensions, the job runs again
	}
	return err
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

// stackOf returns the stack trace of a panic, or of an error that prints one with %+v.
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
			err = &panicked{fmt.Sprintf("panic: %v%s", cause, callers()), string(debug.Stack())}
			j.worker.client.calls.Log.Error("a handler panicked", "queue", j.worker.name, "job", j.ID, "error", err)
		}
	}()
	return handle(ctx, j)
}

// callers returns where a panic came from, a line for each function.
func callers() string {
	var (
		pcs   [32]uintptr
		lines strings.Builder
	)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	for more := true; more; {
		var at runtime.Frame
		if at, more = frames.Next(); !strings.HasPrefix(at.Function, "runtime.") {
			fmt.Fprintf(&lines, "\n%s:%d %s", at.File[strings.LastIndexByte(at.File, '/')+1:], at.Line, at.Function)
		}
	}
	return lines.String()
}
