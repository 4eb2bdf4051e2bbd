package conclave

import "context"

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
	// Name is that of the lock, election, barrier, group or queue. For several locks, it is that of the first.
	Name string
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
