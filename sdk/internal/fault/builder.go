package fault

import (
	"fmt"
	"reflect"

	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// Builder returns a new *conclave.Error. Dial passes it to the lower layers, in call.Config.
type Builder func(Info) error

// Of returns the error that e describes: Original, unless a field has been changed since As read it.
func (build Builder) Of(e Info) error {
	if read, ok := As(e.Original); ok && reflect.DeepEqual(read, e) { // == panics for some causes
		return e.Original
	}
	e.Cause = build.CauseOf(e)
	return build(e)
}

// CauseOf returns the cause of e as an application gets it: a node's refusal becomes a *conclave.Error, too.
func (build Builder) CauseOf(e Info) error {
	if refused, ok := e.Cause.(*connection.Refusal); ok {
		return build(From(refused))
	}
	return e.Cause
}

// New returns an error without a cause.
func (build Builder) New(reason, message string) error {
	return build(Info{Reason: reason, Message: message})
}

// Invalidf returns the error of an invalid argument.
func (build Builder) Invalidf(format string, args ...any) error {
	return build.New(Invalid, fmt.Sprintf(format, args...))
}

// WithUnknownOutcome is UnknownOutcome, unless cause has that reason already.
func (build Builder) WithUnknownOutcome(cause error) error {
	if Is(cause, OutcomeUnknown) {
		return cause
	}
	return build.UnknownOutcome(cause)
}

// UnknownOutcome returns the error of a request that may have taken effect before cause ended it.
func (build Builder) UnknownOutcome(cause error) error {
	return build(Info{Reason: OutcomeUnknown, Message: "the request may or may not have taken effect", Cause: cause})
}
