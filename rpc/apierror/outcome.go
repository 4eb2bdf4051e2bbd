package apierror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Causes with which the server cancels contexts.
var (
	// ErrDraining means that the server is draining.
	ErrDraining = errors.New("rpc: draining")
	// ErrLeaderless means that the shard has had no leader for too long.
	ErrLeaderless = errors.New("rpc: the shard has no leader")
	// ErrSlow means that the node has ended a watch because it is slow.
	ErrSlow = errors.New("this node is much slower than the others")
	// ErrLoginExpired means that the caller's login with an ID token has expired.
	ErrLoginExpired = errors.New("rpc: the login has expired")
)

// AsideError is ErrDraining at a node that has stepped aside. Its value is the node's condition.
type AsideError string

func (e AsideError) Error() string { return "this node has stepped aside (" + string(e) + ")" }
func (e AsideError) Unwrap() error { return ErrDraining }

// Decided returns the result of a proposed command, or an error if it was refused.
func Decided(ctx context.Context, result *logv1.Result, err error) (*logv1.Result, error) {
	if err != nil {
		return nil, Undecided(ctx, err)
	}
	// The release of a broken grant lets the successor in, but its caller must learn of the loss.
	refusal := cmp.Or(result.GetRefusal(), result.GetReleaseMutex().GetRefusal(), result.GetReleaseLocks().GetRefusal(),
		result.GetResign().GetRefusal(), result.GetLeaveGroup().GetRefusal())
	if refusal != nil {
		return nil, &api.RefusedError{Refusal: refusal}
	}
	return result, nil
}

// Answered returns the answer to a query, or an error if it was refused.
func Answered(ctx context.Context, answer *queryv1.Answer, err error) (*queryv1.Answer, error) {
	if err != nil {
		return nil, Unanswered(ctx, err)
	}
	if refusal := answer.GetRefusal(); refusal != nil {
		return nil, &api.RefusedError{Refusal: refusal}
	}
	return answer, nil
}

// SentAway returns why the server ended a wait or a stream, or nil if it did not.
func SentAway(ctx context.Context) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, ErrDraining) || errors.Is(cause, ErrLeaderless) || errors.Is(cause, ErrSlow) || errors.Is(cause, ErrLoginExpired) {
		return cause
	}
	return nil
}

// Unanswered returns the error of a query. A query has no effect, so if the server
// canceled ctx, the cause says more than err.
func Unanswered(ctx context.Context, err error) error {
	if cause := SentAway(ctx); cause != nil {
		return cause
	}
	if errors.Is(err, api.ErrNoLeader) || errors.Is(err, api.ErrUnavailable) || ctx.Err() == nil {
		return err
	}
	return ctx.Err()
}

// Undecided returns the error of a command without a result. If the command may have
// been applied, the error's code says how ctx ended.
func Undecided(ctx context.Context, err error) error {
	lost := errors.Is(err, api.ErrOutcomeUnknown) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if !lost {
		return err
	}
	return From(api.ErrOutcomeUnknown).EndedBy(ctx)
}

// Recovered turns a recovered panic into an error, or returns err if there was none. It
// panics again with http.ErrAbortHandler, which net/http handles.
func Recovered(panicked any, err error) error {
	if panicked == nil {
		return err
	}
	if panicked == http.ErrAbortHandler {
		panic(panicked)
	}
	return fmt.Errorf("panic: %v\n%s", panicked, debug.Stack())
}
