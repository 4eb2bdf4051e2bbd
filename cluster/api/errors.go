package api

import (
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// The errors that calls return. After all but ErrOutcomeUnknown and
// ErrUnfinished, the call had no effect and can be retried.
var (
	// ErrNoLeader means that the shard had no leader before the call's deadline.
	ErrNoLeader = errors.New("no leader: a quorum of the nodes must be reachable")
	// ErrUnavailable means that the call could not be served before its deadline.
	ErrUnavailable = errors.New("not available")
	// ErrStopped means that this node is stopping.
	ErrStopped = fmt.Errorf("%w: this node is stopping", ErrUnavailable)
	// ErrOverloaded means that too many commands are waiting.
	ErrOverloaded = budget.ErrOverloaded
	// ErrNoSpace means that a node's disk is too full for a command that grows the
	// state or deletes much at once.
	ErrNoSpace = errors.New("no space: a node is low on disk space")
	// ErrTooLarge means that a command does not fit in a log entry.
	ErrTooLarge = errors.New("the command is too large")
	// ErrOutcomeUnknown means that the command may have been applied, or may still be.
	// Only a command with a request ID is safe to retry.
	ErrOutcomeUnknown = errors.New("outcome unknown: the command may have been applied")
	// ErrNoShard means that the shard does not exist.
	ErrNoShard = errors.New("no such shard")
	// ErrUnfinished means that a permission change is committed, but not yet enforced on all shards.
	// The leader of the system shard completes it.
	ErrUnfinished = errors.New("the change is committed but not yet enforced on all shards")
)

// RefusedError is a rejection, returned by calls that have no result to carry it.
type RefusedError struct {
	Refusal *logv1.Refusal
}

func (e *RefusedError) Error() string {
	if e.Refusal.GetDetail() != "" {
		return e.Refusal.GetDetail()
	}
	return "rejected: " + e.Refusal.GetReason().String()
}

// Reject returns a RefusedError with a formatted detail.
func Reject(reason logv1.Reason, format string, args ...any) error {
	return &RefusedError{Refusal: &logv1.Refusal{Reason: reason, Detail: fmt.Sprintf(format, args...)}}
}

// ForceRejectedError means that a node must not become a new cluster. It must not be restarted
// automatically, because the next attempt succeeds as soon as its peers are unreachable.
type ForceRejectedError struct{ Reason string }

// Error returns the reason and the remedy.
func (e *ForceRejectedError) Error() string { return e.Reason }

// RemovedError is the fatal error of a node that was removed from its cluster. A restart does not
// help.
type RemovedError struct{ Name string }

// Error returns the cause and the remedy. The text is part of the peer protocol: a node compares
// it with the reason in a peer's rejection.
func (e *RemovedError) Error() string {
	return fmt.Sprintf("node %q was removed from the cluster, and its data directory is of no use any more; "+
		"to have it back, run `conclave member add %s --peer-urls URL` on another node, "+
		"and start this one with an empty directory and --initial-cluster-state existing", e.Name, e.Name)
}

// FitError is the ErrNoSpace of a restore that would bring a node to a limit.
type FitError struct {
	Node, Resource, Remedy string
	// Needed and Available are in bytes. Needed is 0 if it is unknown.
	Needed, Available int64
}

// Error returns the cause and the remedy.
func (e *FitError) Error() string {
	if e.Needed == 0 {
		return fmt.Sprintf("the restore needs more %s than node %s has available: %s", e.Resource, e.Node, e.Remedy)
	}
	return fmt.Sprintf("the restore needs %.1f MiB of %s, and node %s has %.1f MiB available: %s",
		float64(e.Needed)/(1<<20), e.Resource, e.Node, float64(max(0, e.Available))/(1<<20), e.Remedy)
}

// Unwrap returns ErrNoSpace.
func (e *FitError) Unwrap() error { return ErrNoSpace }

// QuotaError rejects a command because its namespace is over a quota. It matches ErrNoSpace for the
// size quota, and ErrOverloaded for the write quota.
type QuotaError struct {
	// Message names the namespace and the quota.
	Message string
	// RetryAfter is when the write quota admits the next command. It is 0 for the size quota.
	RetryAfter time.Duration
}

// Error returns the message.
func (e *QuotaError) Error() string { return e.Message }

// Unwrap returns ErrNoSpace or ErrOverloaded.
func (e *QuotaError) Unwrap() error {
	if e.RetryAfter > 0 {
		return ErrOverloaded
	}
	return ErrNoSpace
}
