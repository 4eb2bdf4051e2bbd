package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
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
	app     *cli.App
	queue   *conclave.Worker
	flags   takeFlags
	command []string
	grace   runner.Grace

	child      *runner.Command // of the last job
	rejection  error           // of the last job's outcome
	noSpace    string          // a rejection that the last command has met
	next       *conclave.Job   // claimed by the last ack
	unrecorded int64           // jobs whose outcome the service did not record
}

// workerError is a failure that is not the job's. The job is returned with its attempt, and the
// worker exits, because the next job would fail in the same way.
type workerError struct{ error }

func (e workerError) Unwrap() error { return e.error }

// outcomeError is a failure to record the outcome of a job whose claim is not known to be lost.
type outcomeError struct{ error }

func (e outcomeError) Unwrap() error { return e.error }

// runWorker runs the command for each job.
func runWorker(ctx context.Context, a *cli.App, queue string, flags takeFlags, command []string) error {
	grace := flags.session.ReserveGrace(min(flags.session.TTL(), flags.claimFor), 0)
	s, err := flags.session.Open(ctx, a)
	if err != nil {
		return err
	}
	defer runner.CloseSession(ctx, a, s)
	if !flags.wait.IsSet() {
		_ = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
			if _, err := c.Queue(queue).Stats(ctx); errors.Is(err, conclave.ErrQueueNotFound) {
				a.Notef("queue %q does not exist yet; waiting for its first job", queue)
			}
			return nil // the claim reports any other error
		})
	}
	w := &worker{app: a, queue: s.Worker(queue, conclave.WithClaimFor(flags.claimFor), conclave.ConfirmLater()), flags: flags, command: command, grace: grace.In(s)}
	if err := w.run(ctx, s); err != nil || w.unrecorded == 0 || ctx.Err() != nil {
		return err
	}
	return cli.Exit(cli.ExitFailed, fmt.Sprintf("the outcome of %s was not recorded", output.Count(w.unrecorded, "job")))
}

func (w *worker) run(ctx context.Context, s *conclave.Session) error {
	flags := w.flags
	for done, failedStarts := 0, 0; flags.count == 0 || done < flags.count; {
		jobs, err := w.claim(ctx)
		switch {
		case ctx.Err() != nil:
			return returnJobs(ctx, jobs, interruptedReason)
		case err != nil:
			return err
		case len(jobs) == 0 && done == 0 && flags.wait.BusyExitCode() != cli.ExitOK:
			return noJob(ctx, w.app, &w.queue.Queue, flags.wait.BusyExitCode())
		case len(jobs) == 0:
			if held := heldBack(ctx, w.app, &w.queue.Queue); held != "" {
				w.app.Logf("stopping, although %s", held)
			}
			return nil
		}
		code, err := w.work(ctx, jobs[0], done+1 != flags.count)
		if w.child.Abandoned() {
			return err
		}
		if cause := context.Cause(s.Context()); cause != nil && !errors.Is(err, conclave.ErrPermissionDenied) {
			return w.child.Lost("the session", cause)
		}
		if runner.IsTransient(err) && failedStarts+1 < startAttempts {
			failedStarts++
			w.app.Logf("%s; trying again in %s", output.OneLine(err.Error()), output.FormatDuration(startPause))
			pause.For(ctx, startPause)
			continue
		}
		done, failedStarts = done+1, 0
		if failure, ok := errors.AsType[outcomeError](err); ok && flags.once {
			w.app.Logf("%s; the command exited with code %d, but the job may run again", output.OneLine(cli.Message(failure)), code)
			err = nil
		}
		if flags.once && err != nil && !affectsAllJobs(err) && w.finishedByCommand(ctx, jobs[0]) {
			w.app.Logf("%s already has an outcome; the command exited with code %d", w.child.Grant, code)
			err = nil
		}
		if flags.once && err == nil && code != cli.ExitOK {
			err = cli.Exit(code, "")
		}
		if flags.once || ctx.Err() != nil && w.next == nil || affectsAllJobs(err) {
			return err
		}
		if err != nil {
			w.app.Logf("%s", output.OneLine(cli.Message(err)))
			if !w.finishedElsewhere(ctx, jobs[0]) {
				w.unrecorded++
			}
		}
	}
	return nil
}

// claim returns the job that the last ack has claimed, or else claims one.
func (w *worker) claim(ctx context.Context) ([]*conclave.Job, error) {
	if next := w.next; next != nil {
		w.next = nil
		return []*conclave.Job{next}, nil
	}
	return w.flags.claim(ctx, w.queue, 1)
}

// finishedElsewhere reports whether a job has an outcome although work failed: an administrator
// or its time limit ended its claim, or the command did with the receipt.
func (w *worker) finishedElsewhere(ctx context.Context, job *conclave.Job) bool {
	if cause := context.Cause(job.Context()); errors.Is(cause, conclave.ErrBroken) || errors.Is(cause, conclave.ErrJobTimeout) {
		return true
	}
	return w.attemptEnded(ctx, job, "expired", "session lost")
}

// finishedByCommand reports whether the command ran to its end, and the job has an outcome that the command
// could have recorded with the receipt. A job that no longer exists counts as acked.
func (w *worker) finishedByCommand(ctx context.Context, job *conclave.Job) bool {
	return !w.child.Terminated() && w.attemptEnded(ctx, job, "expired", "session lost", "timed out", "canceled")
}

// attemptEnded reports whether the service has rejected a job's receipt because the job is gone, or because
// the attempt has an outcome other than the excluded ones. A claim that expires ends here before the service
// rejects its receipt, so its context has another cause.
func (w *worker) attemptEnded(ctx context.Context, job *conclave.Job, excluded ...string) bool {
	cause := context.Cause(job.Context())
	if errors.Is(cause, conclave.ErrReleased) { // by a nack, before it was sent
		cause = w.rejection
	}
	if !errors.Is(cause, conclave.ErrStaleReceipt) && !errors.Is(cause, conclave.ErrJobNotFound) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runner.ReleaseTimeout)
	defer cancel()
	info, err := w.queue.Get(ctx, job.ID)
	if err != nil {
		return errors.Is(err, conclave.ErrJobNotFound)
	}
	for _, past := range slices.Backward(info.History) {
		if past.Attempt == job.Attempt {
			return !slices.Contains(excluded, past.Outcome)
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

// work runs the command for one job, and acks or nacks it. With more, an ack claims the next job.
func (w *worker) work(ctx context.Context, job *conclave.Job, more bool) (code int, err error) {
	w.rejection = nil
	code, interrupted, failed := w.execute(ctx, job)
	if job.Context().Err() != nil {
		return code, w.child.Lost(w.child.Grant, context.Cause(job.Context()))
	}
	switch {
	case interrupted && (failed != nil || code != cli.ExitOK || w.child.Truncated()):
		if failed == nil && code == cli.ExitOK {
			w.app.Logf("returning %s, because the command exited with code 0 but left processes that had to be terminated", w.child.Grant)
		}
		w.rejection = returnJobs(ctx, []*conclave.Job{job}, interruptedReason)
		return code, w.rejection
	case failed != nil:
		if err := returnJobs(ctx, []*conclave.Job{job}, failed.Error()); err != nil {
			w.app.Logf("%s", output.OneLine(cli.Message(err)))
		}
		return code, workerError{failed}
	}
	w.rejection = w.record(ctx, job, code, more && ctx.Err() == nil)
	switch err := w.rejection; {
	case errors.Is(err, conclave.ErrLost), errors.Is(err, conclave.ErrJobNotFound):
		return code, w.child.Lost(w.child.Grant, err)
	case err != nil:
		return code, outcomeError{err}
	}
	return code, nil
}

// record acks or nacks a job by its command's exit code.
func (w *worker) record(ctx context.Context, job *conclave.Job, code int, more bool) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runner.ReleaseTimeout)
	defer cancel()
	if code == cli.ExitOK && more {
		w.next, err = job.AckAndClaim(ctx)
		return err
	}
	if code == cli.ExitOK {
		return job.Ack(ctx)
	}
	next := "will be retried"
	if job.Attempt >= job.MaxAttempts {
		next = "was dead-lettered after its last attempt"
	}
	if err := job.Nack(ctx, conclave.WithReason(fmt.Sprintf("exit code %d", code)), conclave.WithStack(w.noSpace)); err != nil {
		return err
	}
	w.app.Notef("job %d failed with exit code %d and %s", job.ID, code, next)
	return nil
}

// execute runs the command. An error means that it failed for a reason other than the job.
func (w *worker) execute(ctx context.Context, job *conclave.Job) (code int, interrupted bool, err error) {
	a := w.app
	w.child = &runner.Command{
		Args: w.command, Grace: w.grace, Stdin: bytes.NewReader(job.Body), UnsetPrefix: headerPrefix,
		Grant: fmt.Sprintf("job %d of %q", job.ID, w.queue.Name()),
	}
	headers, ambiguous, err := headerEnvironment(job.Headers)
	if err != nil {
		return 0, false, err
	}
	for _, variable := range ambiguous {
		a.Logf("job %d: %s is not set, because several headers map to it; read them from CONCLAVE_HEADERS", job.ID, variable)
	}
	env := append(a.Environment(),
		"CONCLAVE_QUEUE="+w.queue.Name(),
		"CONCLAVE_JOB_ID="+job.ID.String(),
		"CONCLAVE_JOB_KEY="+job.Key,
		"CONCLAVE_RECEIPT="+job.Receipt.String(),
		"CONCLAVE_LANE="+job.Lane,
		fmt.Sprintf("CONCLAVE_ATTEMPT=%d", job.Attempt))
	file := cli.NewRejectionFile()
	w.child.Env = slices.Concat(env, headers, traceEnvironment(job.Headers), []string{file.Variable()})
	code, err = w.child.Run(job.Context(), a)
	w.noSpace = file.Take()
	if err == nil && code != cli.ExitOK {
		err = cmp.Or(runner.MissingInterpreter(w.command[0], code), brokenOutput(a))
	}
	return code, w.child.Interrupted(ctx), err
}

// brokenOutput returns an error if a command cannot write to the output that it inherits.
func brokenOutput(a *cli.App) error {
	if err := outputError(a.Stdout()); err != nil {
		return fmt.Errorf("cannot write to standard output: %w", err)
	}
	if err := outputError(a.Stderr()); err != nil {
		return fmt.Errorf("cannot write to standard error: %w", err)
	}
	return nil
}

// returnJobs returns jobs without counting their attempts, even if ctx is done.
func returnJobs(ctx context.Context, jobs []*conclave.Job, reason string) (first error) {
	for _, job := range jobs {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), runner.ReleaseTimeout)
		err := job.Nack(ctx, conclave.NotFailed(), conclave.WithReason(reason))
		first = cmp.Or(first, err)
		unreachable := ctx.Err() != nil
		if cancel(); unreachable {
			break
		}
	}
	return first
}
