// Package fault lets the SDK's lower layers create and classify errors. Each error is a *conclave.Error,
// which they cannot import, so they work with an Info, and convert it with As, From and Info.Err.
package fault

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Info describes an error. It is not an error itself, so an application never gets one.
type Info struct {
	// These are the fields of conclave.Error with the same names.
	Reason, Message string
	Token           int64
	RetryAfter      time.Duration
	Actor, User     string

	Cause   error                 // e.g. the error of the caller's context, or of the network
	Details *conclavev1.ErrorInfo // as a node has sent them; may be nil
	Traits

	// Original is the error that As has read, or nil. It has the fields that Info lacks.
	Original error
}

// Traits are what the SDK knows about an error beside its reason.
type Traits struct {
	NotConclave  bool // the response is not from a Conclave node, or from one that lacks the call
	UnknownCall  bool // the node lacks the call
	TooManyConns bool // the node has too many connections; another one may accept more
	GivenUp      bool // the SDK has stopped renewing a session that the service still has
}

// Package conclave sets these during initialization. A test of a lower package must therefore import it,
// from an external test file.
var (
	// Build returns a new *conclave.Error.
	Build func(Info) error
	// As describes the first *conclave.Error in the tree of an error, if there is one.
	As func(error) (Info, bool)
)

// Err returns the error that e describes: Original, unless a field has been changed since As read it.
func (e Info) Err() error {
	if read, ok := As(e.Original); ok && reflect.DeepEqual(read, e) { // == panics for some causes
		return e.Original
	}
	return Build(e)
}

// With describes a copy of the error with another reason, message and cause.
func (e Info) With(reason, message string, cause error) Info {
	e.Reason, e.Message, e.Cause = reason, message, cause
	return e
}

// New returns an error without a cause.
func New(reason, message string) error { return Build(Info{Reason: reason, Message: message}) }

// Invalidf returns the error of an invalid argument.
func Invalidf(format string, args ...any) error { return New(Invalid, fmt.Sprintf(format, args...)) }

// Is reports whether err is a *conclave.Error with one of the reasons.
func Is(err error, reasons ...string) bool {
	if err == nil {
		return false
	}
	e, ok := As(err)
	return ok && e.Has(reasons...)
}

// Has reports whether the error has one of the reasons.
func (e Info) Has(reasons ...string) bool { return slices.Contains(reasons, e.Reason) }

// WithUnknownOutcome is UnknownOutcome, unless cause has that reason already.
func WithUnknownOutcome(cause error) error {
	if Is(cause, OutcomeUnknown) {
		return cause
	}
	return UnknownOutcome(cause)
}

// UnknownOutcome returns the error of a request that may have taken effect before cause ended it.
func UnknownOutcome(cause error) error {
	return Build(Info{Reason: OutcomeUnknown, Message: "the request may or may not have taken effect", Cause: cause})
}

// Ended joins the error of a context with the reason behind it.
func Ended(ended, why error) error { return &endedError{ended, why} }

type endedError struct {
	ended error
	why   error
}

func (e *endedError) Error() string   { return e.why.Error() + ": " + e.ended.Error() }
func (e *endedError) Unwrap() []error { return []error{e.ended, e.why} }

// Timeout reports whether the context's deadline passed, as net.Error does.
func (e *endedError) Timeout() bool { return errors.Is(e.ended, context.DeadlineExceeded) }
