package connection

import (
	"errors"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

var (
	// ErrUnsent is the cause of a Failure whose call was not sent, so it had no
	// effect.
	ErrUnsent = errors.New("the call was not sent")
	// errAlone means that a call or a watch must be a separate request.
	errAlone = errors.New("stream multiplexing is not available")
)

// Failure is the error of a call without an answer.
type Failure struct {
	Message string
	Err     error // ErrUnsent or an error of the network
}

func (f *Failure) Error() string { return f.Message + ": " + f.Err.Error() }

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Err }

// Refusal is the error that a node returned.
type Refusal struct {
	Message string
	Info    *conclavev1.ErrorInfo
	// TooManyConns reports whether the node has no room for the connection.
	TooManyConns bool
}

func (r *Refusal) Error() string { return r.Message }

// refusal converts an error received over a shared stream to the one that a
// separate request would have returned.
func refusal(failure *conclavev1.CallError) error {
	if failure.GetInfo().GetReason() != conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED {
		return &Refusal{Message: failure.GetMessage(), Info: failure.GetInfo()}
	}
	return connect.NewWireError(connect.Code(failure.GetCode()), errors.New(failure.GetMessage()))
}
