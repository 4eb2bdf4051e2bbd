package apierror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Error is an error in the terms of the API. Clients see all of it except Cause.
type Error struct {
	Code    connect.Code
	Message string
	Info    *conclavev1.ErrorInfo
	// Cause is for the server's log only.
	Cause error
}

func (e *Error) Error() string { return e.Message }

func (e *Error) Unwrap() error { return e.Cause }

// New returns an error with a reason, which gives it its code, and a sentence.
func New(reason conclavev1.ErrorReason, format string, args ...any) *Error {
	return &Error{Code: codeOf(reason), Message: fmt.Sprintf(format, args...), Info: &conclavev1.ErrorInfo{Reason: reason}}
}

func codeOf(reason conclavev1.ErrorReason) connect.Code {
	return cmp.Or(codes[reason], connect.CodeInternal)
}

// EndedBy returns the error with the code that says how ctx has ended, if it has.
func (e *Error) EndedBy(ctx context.Context) *Error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		e.Code = connect.CodeDeadlineExceeded
	case errors.Is(ctx.Err(), context.Canceled):
		e.Code = connect.CodeCanceled
	}
	return e
}

// CallError returns the error as the streams of a pipeline carry it.
func (e *Error) CallError() *conclavev1.CallError {
	return &conclavev1.CallError{Code: uint32(e.Code), Message: e.Message, Info: e.Info}
}

// overloadPause is how long a client should wait before it retries on an overloaded cluster.
const overloadPause = 200 * time.Millisecond

// noSpacePause is how long a client should wait before it retries on a full disk.
const noSpacePause = 5 * time.Second

// Connect translates any error for Connect. Only pipelines send errors in another form.
func Connect(err error) *connect.Error {
	f := From(err)
	out := connect.NewError(f.Code, errors.New(f.Message))
	if detail, err := connect.NewErrorDetail(f.Info); err == nil {
		out.AddDetail(detail)
	}
	if after := f.Info.GetRetryAfter().AsDuration(); after > 0 {
		out.Meta().Set("Retry-After", strconv.FormatInt(int64((after-1)/time.Second)+1, 10))
	}
	return out
}

// From translates any error to the terms of the API. An unknown error becomes INTERNAL,
// and its text is not sent to the client.
func From(err error) *Error {
	var known *Error
	var refused *api.RefusedError
	var compacted *feed.CompactedError
	var over *cluster.QuotaError
	var wire *connect.Error
	var aside AsideError
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &refused):
		return explainRefusal(refused.Refusal)
	case errors.As(err, &compacted):
		return explainRefusal(&logv1.Refusal{Reason: logv1.Reason_REASON_COMPACTED, Revision: compacted.Revision})
	case errors.Is(err, feed.ErrNamespaceDropped):
		return explainRefusal(&logv1.Refusal{Reason: logv1.Reason_REASON_NAMESPACE_NOT_FOUND})
	case errors.Is(err, ErrSlow):
		return New(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN, "%s; resume the watch, preferably at another node", err)
	case errors.As(err, &aside):
		return New(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN, "%s; send the request to another node", aside)
	case errors.Is(err, ErrDraining), errors.Is(err, api.ErrStopped), errors.Is(err, feed.ErrClosed):
		return New(conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN,
			"this node is shutting down; send the request to another node")
	case errors.Is(err, ErrLoginExpired):
		return explainRefusal(&logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_TOKEN})
	case errors.Is(err, ErrLeaderless):
		return New(conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM,
			"this node has lost quorum and cannot see changes; use another node")
	case errors.Is(err, api.ErrOutcomeUnknown):
		return New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
			"the request may have taken effect; resend it with the same request_id, or read the state first")
	case errors.Is(err, api.ErrNoLeader), errors.Is(err, api.ErrUnavailable):
		return New(conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM,
			"the request had no effect, because there is no quorum; try again, or use another node")
	case errors.As(err, &over):
		return explainQuota(over)
	case errors.Is(err, budget.ErrCrowded):
		f := Crowded("the request had no effect, because this node has too many connections; use another node, or try again in %v", crowdedPause)
		f.Code = connect.CodeUnavailable // so clients use another node
		return f
	case errors.Is(err, budget.ErrNoRoom):
		return Crowded("this node has no memory for more watches, streams or waits: use fewer, raise its --memory-limit, or add nodes")
	case errors.Is(err, api.ErrOverloaded):
		f := New(conclavev1.ErrorReason_ERROR_REASON_OVERLOADED,
			"the request had no effect, because too many requests are waiting; try again in %v", overloadPause)
		f.Info.RetryAfter = durationpb.New(overloadPause)
		return f
	case errors.Is(err, api.ErrNoSpace):
		cause := "a node is low on disk space or over its quota; compact, delete in batches (deleted data uses space until it is compacted), purge retained jobs with `conclave queue purge QUEUE --state done,dead`, or free disk space: `conclave status` names the node, and `conclave namespace list` the largest namespaces"
		if full, ok := errors.AsType[*api.MemoryError](err); ok {
			cause = full.Error()
		}
		f := New(conclavev1.ErrorReason_ERROR_REASON_NO_SPACE, "the request had no effect, because %s", cause)
		f.Info.RetryAfter = durationpb.New(noSpacePause)
		return f
	case errors.Is(err, api.ErrTooLarge):
		return New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE,
			"the request is too large to be committed; split it")
	case errors.Is(err, context.DeadlineExceeded):
		f := New(conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED, "the request's deadline was exceeded before a response was ready")
		f.Code = connect.CodeDeadlineExceeded
		return f
	case errors.Is(err, context.Canceled):
		f := New(conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED, "the client canceled the request")
		f.Code = connect.CodeCanceled
		return f
	case errors.As(err, &wire):
		// Connect's own words about the wire: a broken message, a gone client.
		return &Error{Code: wire.Code(), Message: wire.Message(), Info: &conclavev1.ErrorInfo{}, Cause: err}
	}
	f := New(conclavev1.ErrorReason_ERROR_REASON_INTERNAL,
		"internal server error; see the server's log")
	f.Cause = err
	return f
}

// explainQuota translates the rejection by a namespace's quota.
func explainQuota(over *cluster.QuotaError) *Error {
	reason, pause := conclavev1.ErrorReason_ERROR_REASON_QUOTA_EXCEEDED, noSpacePause
	if over.RetryAfter > 0 {
		reason, pause = conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, over.RetryAfter
	}
	f := New(reason, "the request had no effect, because %s", over.Message)
	f.Info.RetryAfter = durationpb.New(pause)
	return f
}

// explainRefusal translates a refusal, and adds advice to its sentence.
func explainRefusal(r *logv1.Refusal) *Error {
	rule, ok := refusals[r.GetReason()]
	if !ok {
		rule = refusals[logv1.Reason_REASON_UNSPECIFIED]
	}
	sentence := Reword(r.GetDetail())
	if sentence == "" {
		sentence = rule.sentence
	}
	if rule.advice != "" {
		later := time.Duration(r.GetRetryAfterMs()) * time.Millisecond
		sentence += "; " + strings.ReplaceAll(rule.advice, "%v", later.String())
	}
	f := &Error{Code: codeOf(rule.reason), Message: sentence, Info: &conclavev1.ErrorInfo{
		Reason:     rule.reason,
		Revision:   r.GetRevision(),
		Token:      r.GetToken(),
		Holder:     translate.Card(r.GetHolder()),
		RetryAfter: translate.OptionalDuration(r.GetRetryAfterMs()),
		Circle:     translate.Each(r.GetCircle(), translate.Blocked),
		Value:      r.GetValue(),
	}}
	if rule.reason == conclavev1.ErrorReason_ERROR_REASON_INTERNAL {
		f.Cause = fmt.Errorf("rejected with %v: %s", r.GetReason(), r.GetDetail())
		f.Message = rule.sentence
	}
	return f
}

// crowdedPause is how long a client should wait at a node that has no room for what stays open.
const crowdedPause = time.Second

// Crowded returns the error of such a node.
func Crowded(format string, args ...any) *Error {
	f := New(conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, format, args...)
	f.Info.RetryAfter = durationpb.New(crowdedPause)
	return f
}
