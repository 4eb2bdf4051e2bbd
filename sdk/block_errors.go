package conclave

import "errors"

// These errors report whether the function passed to Do or Lead ran. The returned error also matches
// the underlying cause.
var (
	// ErrNotStarted means that the function was not called, so a retry cannot repeat its effects.
	ErrNotStarted error = &sentinel{text: "the function was not called"}
	// ErrLostAfterBlock means that the function returned nil, but its grant had been lost by then. Its
	// effects have happened, possibly concurrently with those of the next holder, so do not simply retry.
	// The error also matches ErrLost.
	ErrLostAfterBlock error = &sentinel{text: "the grant was lost, and the function ran to its end"}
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
	case !isLoss(loss): // the client was closed in time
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
