package conclave

import (
	"errors"
	"fmt"
	"slices"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Error is the error type of the service and the SDK. Match it with errors.Is
// against this package's Err variables; use errors.As to read its fields.
type Error struct {
	// Op is the operation that failed, e.g. `lock mutex "invoice/42"`.
	Op string
	// Reason is a stable code for the cause, e.g. "HELD".
	Reason Reason
	// Message describes the error in one sentence.
	Message string
	// Revision is the current revision or the oldest one kept, if the reason
	// involves one.
	Revision Revision
	// Token is the current token, term or receipt, if the reason involves one.
	Token Token
	// Holder is the current holder of what was requested, nil if there is none.
	Holder *Card
	// RetryAfter is how long to wait before trying again; 0 if unknown.
	RetryAfter time.Duration
	// Value is the counter's current value, if the reason involves a counter.
	Value int64
	// Leader is the name of the leading node, if the service gave it.
	Leader string
	// Actor is the administrator who broke or handed over the lost grant.
	Actor string
	// User is the authenticated user who did so; empty without authentication.
	User string

	cause  error // e.g. the error of the caller's context, or of the network
	traits fault.Traits
	cycle  *[]Blocked
	stage  error // ErrNotStarted, ErrLostAfterBlock or nil
}

// Blocked is a session that waits for a mutex while it holds another one.
type Blocked struct {
	Card            Card
	Lease           LeaseID
	Holds, WaitsFor string
}

func (e *Error) Error() string {
	text := e.Message
	if text == "" {
		text = string(e.Reason)
	}
	if e.Op != "" {
		text = e.Op + ": " + text
	}
	if e.Holder != nil {
		text += "; held by " + e.Holder.String()
	}
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	if e.stage == ErrLostAfterBlock {
		text += "; the function ran to its end"
	}
	return text
}

// Circle returns the wait-for cycle of a deadlock, starting with the caller's session. Each session
// holds a mutex that the previous one waits for.
func (e *Error) Circle() []Blocked {
	if e.cycle == nil {
		return nil
	}
	return *e.cycle
}

// Unwrap returns the cause, e.g. context.DeadlineExceeded.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is an Err variable of this package that covers the
// reason.
func (e *Error) Is(target error) bool {
	s, ok := target.(*fault.Sentinel)
	return ok && (e.stage == target || e.stage == ErrLostAfterBlock && target == ErrLost ||
		slices.Contains(s.Reasons, string(e.Reason)) || e.traits.UnknownCall && target == ErrNotUpgraded)
}

// As lets the SDK's internal packages read the error with errors.As. Applications need not call it.
func (e *Error) As(target any) bool {
	read, ok := target.(*fault.Reading)
	if ok {
		read.Info = fault.Info{
			Reason: string(e.Reason), Message: e.Message, Cause: e.cause, Traits: e.traits,
			Token: int64(e.Token), RetryAfter: e.RetryAfter, Actor: e.Actor, User: e.User, Original: e,
		}
	}
	return ok
}

// withOp adds the failed operation to an error without one.
func withOp(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	e, ok := err.(*Error)
	switch {
	case !ok:
		return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
	case e.Op != "":
		return err
	}
	annotated := *e
	annotated.Op = fmt.Sprintf(format, args...)
	return &annotated
}

// invalidf returns the error of an invalid argument.
func invalidf(format string, args ...any) error {
	return fault.Builder(buildError).Invalidf(format, args...)
}

// errorOf returns the error that f describes.
func errorOf(f fault.Info) error { return fault.Builder(buildError).Of(f) }

// buildError is the fault.Builder of the packages below this one. Error.As is its inverse.
func buildError(f fault.Info) error {
	e := &Error{}
	if original, ok := f.Original.(*Error); ok {
		*e = *original
	} else if f.Details != nil {
		e.setDetails(f.Details)
	}
	e.Reason, e.Message, e.cause, e.traits = Reason(f.Reason), f.Message, f.Cause, f.Traits
	e.Token, e.RetryAfter, e.Actor, e.User = Token(f.Token), f.RetryAfter, f.Actor, f.User
	return e
}

func (e *Error) setDetails(info *conclavev1.ErrorInfo) {
	e.Revision, e.Leader, e.Value = Revision(info.GetRevision()), info.GetLeader(), info.GetValue()
	if len(info.GetCircle()) > 0 {
		e.cycle = new(each(info.GetCircle(), func(b *conclavev1.Blocked) Blocked {
			return Blocked{Card: cardFrom(b.GetCard()), Lease: LeaseID(b.GetLeaseId()), Holds: b.GetHolds(), WaitsFor: b.GetWaitsFor()}
		}))
	}
	if info.GetHolder() != nil {
		e.Holder = new(cardFrom(info.GetHolder()))
	}
}

// These errors report whether the function passed to Do or Lead ran. The returned error also matches
// the underlying cause.
var (
	// ErrNotStarted means that the function was not called, so a retry cannot repeat its effects.
	ErrNotStarted error = fault.NewSentinel("the function was not called")
	// ErrLostAfterBlock means that the function returned nil, but its grant had been lost by then. Its
	// effects have happened, possibly concurrently with those of the next holder, so do not simply retry.
	// The error also matches ErrLost.
	ErrLostAfterBlock error = fault.NewSentinel("the grant was lost, and the function ran to its end")
)

// notStarted marks the error of a call whose function has not run.
func notStarted(err error) error {
	if err == nil {
		return nil
	}
	return atStage(err, ErrNotStarted)
}

// blockError returns the error of a call whose function has returned err. loss is that of its grant, or nil.
func blockError(err, loss error) error {
	if hasStage(err) { // that was a call within the function
		err = atStage(err, nil)
	}
	switch {
	case loss == nil, errors.Is(err, loss), errors.Is(err, ErrLost) && errors.Is(loss, ErrLost):
		return err
	case err != nil:
		return errors.Join(err, loss)
	case !fault.IsLoss(loss): // the client was closed in time
		return loss
	}
	return atStage(loss, ErrLostAfterBlock)
}

func hasStage(err error) bool {
	return errors.Is(err, ErrNotStarted) || errors.Is(err, ErrLostAfterBlock)
}

// atStage returns an error that also matches ErrNotStarted or ErrLostAfterBlock, or with nil neither.
func atStage(err, stage error) error {
	if e, ok := err.(*Error); ok && !hasStage(e.cause) {
		staged := *e // other grants of the session may share e
		staged.stage = stage
		return &staged
	}
	if stage != nil {
		return &stagedError{err, stage}
	}
	return &startedError{err}
}

// stagedError adds a stage to an error that is not an *Error.
type stagedError struct{ err, stage error }

func (e *stagedError) Error() string { return e.err.Error() }
func (e *stagedError) Unwrap() error { return e.err }

func (e *stagedError) Is(target error) bool {
	return target == e.stage || target == ErrLost && e.stage == ErrLostAfterBlock
}

// Timeout reports whether a deadline has passed, as net.Error does.
func (e *stagedError) Timeout() bool {
	timeout, ok := e.err.(interface{ Timeout() bool })
	return ok && timeout.Timeout()
}

// startedError hides the stage of an error. It has no Unwrap, through which errors.Is would find it.
type startedError struct{ err error }

func (e *startedError) Error() string { return e.err.Error() }
func (e *startedError) Is(target error) bool {
	return target != ErrNotStarted && target != ErrLostAfterBlock && errors.Is(e.err, target)
}
func (e *startedError) As(target any) bool { return errors.As(e.err, target) }
