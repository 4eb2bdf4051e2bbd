package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A command that cannot start for a transient reason is tried startAttempts times.
const (
	startAttempts = 5
	startPause    = time.Second
)

// worker runs a command for each job of a queue, one at a time.
type worker struct {
	app     *app
	queue   *conclave.Worker
	flags   takeFlags
	command []string
	toEnd   time.Duration // how long the command may take to exit if its job is lost

	unrecorded int64 // jobs whose outcome the service did not record
}

// workerError is a failure that is not the job's. The job is returned with its attempt, and the
// worker exits, because the next job would fail alike.
type workerError struct{ error }

func (e workerError) Unwrap() error { return e.error }

// takeFor runs the command for each job.
func (a *app) takeFor(ctx context.Context, queue string, flags takeFlags, command []string) error {
	toEnd := flags.session.runs(min(flags.session.ttl, flags.claimFor), 0)
	s, err := flags.session.open(ctx, a)
	if err != nil {
		return err
	}
	defer a.closeSession(ctx, s)
	if !flags.wait.given {
		_ = a.call(ctx, func(ctx context.Context, c *conclave.Client) error {
			if _, err := c.Queue(queue).Stats(ctx); errors.Is(err, conclave.ErrQueueNotFound) {
				a.note("there is no queue %q yet; waiting for its first job", queue)
			}
			return nil // the claim says what else is wrong
		})
	}
	w := &worker{app: a, queue: s.Worker(queue, conclave.WithClaimFor(flags.claimFor)), flags: flags, command: command, toEnd: toEnd}
	if err := w.run(ctx, s); err != nil || w.unrecorded == 0 || ctx.Err() != nil {
		return err
	}
	return &exitError{exitFailed, fmt.Sprintf("the outcome of %s was not recorded", counted(w.unrecorded, "job"))}
}

func (w *worker) run(ctx context.Context, s *conclave.Session) error {
	flags := w.flags
	for done, failedStarts := 0, 0; flags.count == 0 || done < flags.count; {
		jobs, err := flags.claim(ctx, w.queue, 1)
		switch {
		case ctx.Err() != nil:
			return giveBack(ctx, jobs, interruptedReason)
		case err != nil:
			return err
		case len(jobs) == 0 && done == 0 && flags.wait.busy != exitOK:
			return noJob(w.queue.Name(), flags.wait.busy)
		case len(jobs) == 0:
			return nil
		}
		code, err := w.work(ctx, jobs[0])
		if s.Context().Err() != nil {
			return lost("the session was lost", context.Cause(s.Context()))
		}
		if transient(err) && failedStarts+1 < startAttempts {
			failedStarts++
			w.app.warn("%s; trying again in %s", oneLine(err.Error()), short(startPause))
			pause.For(ctx, startPause)
			continue
		}
		done, failedStarts = done+1, 0
		if flags.once && err == nil && code != exitOK {
			err = &exitError{code: code}
		}
		if flags.once || ctx.Err() != nil || affectsAllJobs(err) {
			return err
		}
		if err != nil {
			w.app.warn("%s", oneLine(reasonOf(err)))
			if !w.finishedElsewhere(ctx, jobs[0], err) {
				w.unrecorded++
			}
		}
	}
	return nil
}

// finishedElsewhere reports whether a job has an outcome although work failed: an administrator
// ended its claim, or the command did with the receipt. A claim that expires ends here before the
// service rejects its receipt, so its context has another cause.
func (w *worker) finishedElsewhere(ctx context.Context, job *conclave.Job, failure error) bool {
	cause := context.Cause(job.Context())
	if errors.Is(cause, conclave.ErrBroken) {
		return true
	}
	if errors.Is(cause, conclave.ErrReleased) { // by a nack, before it was sent
		cause = failure
	}
	if !errors.Is(cause, conclave.ErrStaleReceipt) && !errors.Is(cause, conclave.ErrJobNotFound) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	info, err := w.queue.Get(ctx, job.ID)
	if err != nil {
		return errors.Is(err, conclave.ErrJobNotFound)
	}
	for _, past := range slices.Backward(info.History) {
		if past.Attempt == job.Attempt {
			return past.Outcome != "expired" && past.Outcome != "session lost"
		}
	}
	return false
}

// transient reports whether a command could not start for a reason that may soon pass.
func transient(err error) bool {
	if failure, ok := errors.AsType[*startError](err); ok {
		for _, errno := range []syscall.Errno{syscall.ETXTBSY, syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE} {
			if errors.Is(failure.cause, errno) {
				return true
			}
		}
	}
	return false
}

// affectsAllJobs reports whether an error would recur with each further job.
func affectsAllJobs(err error) bool {
	_, ours := errors.AsType[workerError](err)
	return ours || errors.Is(err, conclave.ErrPermissionDenied) || errors.Is(err, conclave.ErrUnauthenticated)
}

const interruptedReason = "the worker was interrupted"

// work runs the command for one job, and acks or nacks it.
func (w *worker) work(ctx context.Context, job *conclave.Job) (code int, err error) {
	code, interrupted, failed := w.execute(ctx, job)
	if job.Context().Err() != nil {
		return code, lost(fmt.Sprintf("job %d of %q was lost", job.ID, w.queue.Name()), context.Cause(job.Context()))
	}
	switch {
	case interrupted && (failed != nil || code != exitOK):
		return code, giveBack(ctx, []*conclave.Job{job}, interruptedReason)
	case failed != nil:
		if err := giveBack(ctx, []*conclave.Job{job}, failed.Error()); err != nil {
			w.app.warn("%s", oneLine(reasonOf(err)))
		}
		return code, workerError{failed}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if code == exitOK {
		return code, job.Ack(ctx)
	}
	next := "is tried again later"
	if job.Attempt >= job.MaxAttempts {
		next = "is dead after its last attempt"
	}
	if err := job.Nack(ctx, conclave.WithReason(fmt.Sprintf("exit code %d", code))); err != nil {
		return code, err
	}
	w.app.note("job %d failed with exit code %d, and %s", job.ID, code, next)
	return code, nil
}

// execute runs the command. An error means that it failed for a reason other than the job.
func (w *worker) execute(ctx context.Context, job *conclave.Job) (code int, interrupted bool, err error) {
	a := w.app
	headers, ambiguous, err := headerEnvironment(job.Headers)
	if err != nil {
		return 0, false, err
	}
	for _, variable := range ambiguous {
		a.warn("job %d: %s is not set, because several headers map to it; read them from CONCLAVE_HEADERS", job.ID, variable)
	}
	command := child{argv: w.command, grace: w.toEnd, in: bytes.NewReader(job.Body), unset: headerPrefix, env: append(a.environment(),
		"CONCLAVE_QUEUE="+w.queue.Name(),
		"CONCLAVE_JOB_ID="+job.ID.String(),
		"CONCLAVE_RECEIPT="+job.Receipt.String(),
		fmt.Sprintf("CONCLAVE_ATTEMPT=%d", job.Attempt))}
	command.env = append(command.env, headers...)
	code, err = command.run(job.Context(), a)
	if err == nil && code != exitOK {
		err = cmp.Or(missingInterpreter(w.command[0], code), a.brokenOutput())
	}
	return code, command.interrupted(ctx), err
}

// brokenOutput returns an error if a command cannot write to the output that it inherits.
func (a *app) brokenOutput() error {
	if err := outputError(a.out); err != nil {
		return fmt.Errorf("cannot write to standard output: %w", err)
	}
	if err := outputError(a.stderr); err != nil {
		return fmt.Errorf("cannot write to standard error: %w", err)
	}
	return nil
}

// giveBack returns jobs without counting their attempts, even if ctx is done.
func giveBack(ctx context.Context, jobs []*conclave.Job, reason string) (first error) {
	for _, job := range jobs {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		err := job.Nack(ctx, conclave.NotFailed(), conclave.WithReason(reason))
		first = cmp.Or(first, err)
		unreachable := ctx.Err() != nil
		if cancel(); unreachable {
			break
		}
	}
	return first
}

// warn prints a problem on standard error, in any output format.
func (a *app) warn(format string, args ...any) {
	fmt.Fprintf(a.stderr, "conclave: "+format+"\n", args...)
}
