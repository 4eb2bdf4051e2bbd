package conclave

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/worker"
)

// graceToFinish is the default of FinishWithin.
const graceToFinish = 20 * time.Second

// ErrHandlersAbandoned ends Work when more handlers ignore their canceled contexts than it runs at a time,
// and more than 10. Only a restart of the process frees what they hold.
var ErrHandlersAbandoned = fault.NewSentinel("too many handlers ignore their canceled contexts", fault.HandlersAbandoned)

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

// WorkOption configures Work. Options: FinishWithin, WithConcurrency and any ClaimOption.
// Queue.Work also takes any SessionOption.
type WorkOption interface {
	applyWork(*workConfig)
}

type workConfig struct {
	handlers int
	grace    time.Duration
	claim    worker.Options
	opens    []SessionOption // of the session that Queue.Work opens
}

func newWorkConfig(handlers int, claim worker.Options, opts []WorkOption) workConfig {
	cfg := workConfig{handlers: handlers, grace: graceToFinish, claim: claim}
	for _, opt := range opts {
		opt.applyWork(&cfg)
	}
	return cfg
}

// WithConcurrency sets how many handlers Work runs at a time. Default: 1.
func WithConcurrency(n int) WorkOption { return concurrency(n) }

type concurrency int

func (n concurrency) applyWork(cfg *workConfig) { cfg.handlers = int(n) }

// Later returns an error that a Handler returns to retry its job after d, without counting the
// attempt. d is adjusted as by RetryIn. The history of the job shows err, which may be nil.
func Later(d time.Duration, err error) error { return worker.Later(d, err) }

// Bury returns an error with which a Handler marks its job as dead, with err as the reason.
func Bury(err error) error { return worker.Bury(err) }

// Work runs handle for each job of the queue until ctx ends; see WithConcurrency. It then claims no
// more jobs, and cancels the contexts of the handlers after a grace period; see FinishWithin. The job
// of a handler that returns after that goes back to the queue, and keeps its attempt, even if the handler
// returns nil. Work does not wait for abandoned handlers, whose claims expire.
//
// If handlers are faster than a commit, Work claims jobs ahead. Those wait for at most 200 ms, and keep their attempts
// if they never start.
//
// Work has its own session, and continues with a new one after an outage. The default TTL is the time of a
// claim, from 10 s to 24 h.
//
// Work returns nil after ctx has ended. Otherwise it stops in the same way and returns why, for example
// ErrPermissionDenied or ErrHandlersAbandoned. An outcome that the service does not record is logged; see WithLogger.
func (q *Queue) Work(ctx context.Context, handle Handler, opts ...WorkOption) error {
	cfg := newWorkConfig(1, worker.Options{ClaimFor: claimForDefault}, opts)
	opens := append([]SessionOption{WithTTL(min(max(cfg.claim.ClaimFor, ttlDefault), maxTTL))}, cfg.opens...)
	err := q.client.inOwnSessions(ctx, opens, func(s *Session) error { return s.Worker(q.name).work(ctx, handle, cfg) })
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// maxTTL is the service's limit.
const maxTTL = 24 * time.Hour

// Work is Queue.Work with up to n handlers at a time, in this session. It also ends when the session does,
// for example with ErrSessionLost.
func (w *Worker) Work(ctx context.Context, n int, handle Handler, opts ...WorkOption) error {
	cfg := newWorkConfig(n, w.cfg, opts)
	if len(cfg.opens) > 0 {
		return withOp(errSessionOption, "work on %q", w.name)
	}
	return w.work(ctx, handle, cfg)
}

func (w *Worker) work(ctx context.Context, handle Handler, cfg workConfig) error {
	if cfg.handlers < 1 {
		return invalidf("work on %q: requires at least 1 handler, not %d", w.name, cfg.handlers)
	}
	w = &Worker{Queue: w.Queue, claims: w.claims, cfg: cfg.claim}
	err := w.claims.Work(ctx, cfg.handlers, w.cfg, cfg.grace, func(ctx context.Context, claim *worker.Job) error {
		job := w.job(claim)
		return handle(job.observeAttempt(inHandler(ctx)), job)
	})
	return withOp(err, "work on %q", w.name)
}

type handlerKey struct{}

// inHandler marks the context of a job's code. Near a limit, the jobs that it adds are accepted for longer than others.
func inHandler(ctx context.Context) context.Context {
	return context.WithValue(ctx, handlerKey{}, true)
}

func isInHandler(ctx context.Context) bool { return ctx.Value(handlerKey{}) != nil }
