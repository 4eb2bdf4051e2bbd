// Package fault lets the SDK's lower layers create and classify errors. Each error is a *conclave.Error,
// which they cannot import, so they work with an Info. As and From describe an error, and a Builder creates an error.
package fault

import (
	"context"
	"errors"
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

// Reading is the target of errors.As that a *conclave.Error fills with its description.
type Reading struct{ Info }

func (r Reading) Error() string { return r.Message }

// As describes the first *conclave.Error in the tree of an error, if there is one.
func As(err error) (Info, bool) {
	read, ok := errors.AsType[Reading](err)
	return read.Info, ok
}

// With describes a copy of the error with another reason, message and cause.
func (e Info) With(reason, message string, cause error) Info {
	e.Reason, e.Message, e.Cause = reason, message, cause
	return e
}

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
