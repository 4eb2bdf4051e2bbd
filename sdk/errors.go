package conclave

import (
	"fmt"
	"slices"
	"time"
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

	cause        error // e.g. the error of the caller's context, or of the network
	notConclave  bool  // the response is not from a Conclave node, or from one that lacks the call
	unknownCall  bool  // the node lacks the call
	circle       *[]Blocked
	tooManyConns bool  // the node has too many connections; another one may have room
	givenUp      bool  // the SDK has stopped renewing a session that the service still has
	stage        error // ErrNotStarted, ErrLostAfterBlock or nil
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
	if e.circle == nil {
		return nil
	}
	return *e.circle
}

// Unwrap returns the cause, e.g. context.DeadlineExceeded.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is an Err variable of this package that covers the
// reason.
func (e *Error) Is(target error) bool {
	s, ok := target.(*sentinel)
	return ok && (e.stage == target || e.stage == ErrLostAfterBlock && target == ErrLost ||
		slices.Contains(s.reasons, e.Reason) || e.unknownCall && target == ErrNotUpgraded)
}

// sentinel is the type of the Err variables: it matches errors with one of its
// reasons.
type sentinel struct {
	reasons []Reason
	text    string
}

func (s *sentinel) Error() string { return s.text }

func newSentinel(text string, reasons ...Reason) error {
	return &sentinel{reasons: reasons, text: text}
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

func invalid(format string, args ...any) error {
	return &Error{Reason: reasonInvalid, Message: fmt.Sprintf(format, args...)}
}
