package conclave

import (
	"context"
	"errors"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
	"github.com/conclavehq/conclave/sdk/internal/worker"
)

// Observer is told when an operation starts, and returns the function that is told its end. The context that it returns
// must derive from ctx, and is passed to the application's code. It must be safe for concurrent use. A panic in it is
// logged. Package sdk/otel has one for OpenTelemetry.
type Observer func(ctx context.Context, op Operation) (context.Context, func(outcome Outcome, err error))

// WithObserver reports the client's lock waits, blocks, terms, job attempts and losses.
func WithObserver(observer Observer) Option {
	return optionFunc(func(cfg *config) { cfg.observer = observer })
}

// Operation is what an Observer is told about.
type Operation struct {
	Type OperationType
	// Kind is "lock", "semaphore", "locks", "term", "barrier" or "partitions" for waits, blocks and their losses.
	Kind string
	// Name is that of the lock, election, barrier, group, queue or service. For several locks, it is that of the first.
	Name string
	// Token points to the fencing token of a block, a term or a job. For a wait, it points to 0 until the lock is
	// granted, so read it at the end. It is nil for other operations, and for partitions, which have one token each.
	Token *Token
	// Job is set for OperationJob and OperationJobLost. Use only its fields.
	Job *Job
	// Headers is an empty map for OperationJobSend. What the observer adds to it before it returns is added to the job.
	Headers map[string]string
}

// OperationType is the name of an operation in metrics and traces.
type OperationType string

// The types of operations. The losses take no time.
const (
	OperationLockWait    OperationType = "conclave.lock.wait"
	OperationBlock       OperationType = "conclave.block"
	OperationTerm        OperationType = "conclave.term"
	OperationJob         OperationType = "conclave.job"
	OperationJobSend     OperationType = "conclave.job.send"
	OperationBlockLost   OperationType = "conclave.block.lost"
	OperationJobLost     OperationType = "conclave.job.lost"
	OperationSessionLost OperationType = "conclave.session.lost"
	// OperationServiceLost means that a balancer has begun to use expired instances.
	OperationServiceLost OperationType = "conclave.service.lost"
)

// Outcome is how an operation has ended.
type Outcome string

// The outcomes of operations; see docs/telemetry.md.
const (
	EndedOK        Outcome = "ok"
	EndedFailed    Outcome = "failed"
	EndedLost      Outcome = "lost"
	EndedGranted   Outcome = "granted"
	EndedTimeout   Outcome = "timeout"
	EndedCanceled  Outcome = "canceled"
	EndedDone      Outcome = "done"
	EndedPostponed Outcome = "postponed"
	EndedBuried    Outcome = "buried"
	EndedSkipped   Outcome = "skipped"
	EndedReturned  Outcome = "returned"
)

// errUnfinished is the failure of a function that has not returned.
var errUnfinished = errors.New("the function panicked, or its goroutine exited")

// errSkipped ends the enqueue of a branch that has not run.
var errSkipped = errors.New("the transaction took another branch")

func unobserved(Outcome, error) {}

// observe starts an operation. Only the first call of end counts.
func (c *Client) observe(ctx context.Context, op Operation) (observed context.Context, end func(Outcome, error)) {
	observed, end = ctx, unobserved
	if c.observer == nil {
		return observed, end
	}
	defer c.survivePanic()
	observed, ended := c.observer(ctx, op)
	var once sync.Once
	return observed, func(outcome Outcome, err error) {
		defer c.survivePanic()
		once.Do(func() { ended(outcome, err) })
	}
}

func (c *Client) survivePanic() {
	if cause := recover(); cause != nil {
		c.calls.Warnings.Error("conclave: the observer panicked", "error", cause)
	}
}

// observeLoss reports if the context of a grant or a session ends with a loss. It never blocks the goroutine that cancels it.
func (c *Client) observeLoss(life context.Context, op Operation) {
	if c.observer == nil {
		return
	}
	context.AfterFunc(life, func() {
		if cause := context.Cause(life); errors.Is(cause, ErrLost) {
			_, end := c.observe(context.Background(), op)
			end(EndedLost, cause)
		}
	})
}

// observeWait starts the wait for a lock. end takes the first hold, or the error.
func (c *Client) observeWait(ctx context.Context, kind, name string) (end func(*Hold, error)) {
	if c.observer == nil {
		return func(*Hold, error) {}
	}
	op := Operation{Type: OperationLockWait, Kind: kind, Name: name, Token: new(Token)}
	_, ended := c.observe(ctx, op)
	return func(hold *Hold, err error) {
		switch {
		case hold != nil:
			*op.Token = hold.Token()
			ended(EndedGranted, nil)
		case fault.Is(err, fault.WaitTimeout), errors.Is(err, ErrHeld), errors.Is(err, context.DeadlineExceeded):
			ended(EndedTimeout, err)
		case ctx.Err() != nil, errors.Is(err, ErrWaitCanceled):
			ended(EndedCanceled, err)
		default:
			ended(EndedFailed, err)
		}
	}
}

// observeBlock starts a block or a term. end takes the error of its function, and the loss of its grant.
func (t *tenure) observeBlock(ctx context.Context) (observed context.Context, end func(failure, loss error)) {
	if t.session.client.observer == nil {
		return ctx, func(error, error) {}
	}
	op := t.operation(OperationBlock)
	if op.Kind == kindTerm {
		op.Type = OperationTerm
	}
	if op.Kind != kindPartitions {
		op.Token = new(Token(t.grant.CurrentKey().Token))
	}
	observed, ended := t.session.client.observe(ctx, op)
	return observed, func(failure, loss error) {
		stopped := ctx.Err() != nil && errors.Is(failure, ctx.Err()) || errors.Is(loss, ErrPartitionsChanged)
		switch {
		case loss != nil && fault.IsLoss(loss):
			ended(EndedLost, loss)
		case failure != nil && (!stopped || op.Kind != kindTerm && op.Kind != kindPartitions): // those usually end that way
			ended(EndedFailed, failure)
		default:
			ended(EndedOK, nil)
		}
	}
}

// observeTerm reports a term that runs no function.
func (t *Term) observeTerm(ctx context.Context) {
	c := t.session.client
	if c.observer == nil {
		return
	}
	_, end := t.observeBlock(ctx)
	report := func() {
		end(nil, t.grant.Lost())
		c.openTerms.Delete(t)
	}
	c.openTerms.Store(t, report)
	context.AfterFunc(t.grant.Ctx, report)
}

// awaitTermReports returns once the observer knows of the terms that have ended, because the process may exit next.
func (c *Client) awaitTermReports() {
	for term, report := range c.openTerms.Range {
		if !term.(*Term).Held() {
			report.(func())()
		}
	}
}

// The kinds of operations.
const (
	kindLock       = "lock"
	kindSemaphore  = "semaphore"
	kindLocks      = "locks"
	kindTerm       = "term"
	kindBarrier    = "barrier"
	kindPartitions = "partitions"
)

func (t *tenure) operation(of OperationType) Operation {
	return Operation{Type: of, Kind: t.kind, Name: t.grant.CurrentKey().Name}
}

// observedAs names the kind of a new grant, and reports its loss.
func (t tenure) observedAs(kind string) tenure {
	if t.kind = kind; t.session.client.observer != nil {
		t.session.client.observeLoss(t.grant.Ctx, t.operation(OperationBlockLost))
	}
	return t
}

// sending adds the mark of a handler, and the headers of the hook and the observer, to a job that is about to be enqueued.
func (c *Client) sending(ctx context.Context, job *conclavev1.EnqueueRequest) (end func(error)) {
	job.Continuing = isInHandler(ctx)
	c.jobHeaders.AddHeaders(ctx, job)
	if c.observer == nil {
		return func(error) {}
	}
	ended := unobserved
	jobs.Hook(func(ctx context.Context, headers map[string]string) {
		_, ended = c.observe(ctx, Operation{Type: OperationJobSend, Name: job.GetQueue(), Headers: headers})
	}).AddHeaders(ctx, job)
	return func(err error) {
		switch {
		case err == errSkipped:
			ended(EndedSkipped, nil)
		case err != nil:
			ended(EndedFailed, err)
		default:
			ended(EndedOK, nil)
		}
	}
}

var attemptOutcomes = [...]Outcome{
	worker.Done: EndedDone, worker.Failed: EndedFailed, worker.Postponed: EndedPostponed, worker.Buried: EndedBuried,
	worker.Returned: EndedReturned, worker.TimedOut: EndedTimeout, worker.Lost: EndedLost,
}

// observeAttempt starts the attempt of a job whose handler gets ctx.
func (j *Job) observeAttempt(ctx context.Context) context.Context {
	c := j.worker.client
	if c.observer == nil {
		return ctx
	}
	c.observeLoss(j.claim.Context(), Operation{Type: OperationJobLost, Name: j.worker.name, Job: j})
	ctx, end := c.observe(ctx, Operation{Type: OperationJob, Name: j.worker.name, Job: j, Token: &j.Receipt})
	j.claim.Observe(func(outcome worker.Outcome, err error) { end(attemptOutcomes[outcome], err) })
	return ctx
}
