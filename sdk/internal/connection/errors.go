package connection

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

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
	// TooManyConns reports whether the node is at its limit of connections.
	TooManyConns bool
}

func (r *Refusal) Error() string { return r.Message }

// refusal converts an error received over a shared stream to the one that a
// separate request would have returned.
func refusal(failure *conclavev1.CallError) error {
	if failure.GetInfo().GetReason() != conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED {
		crowded := failure.GetInfo().GetReason() == conclavev1.ErrorReason_ERROR_REASON_OVERLOADED && connect.Code(failure.GetCode()) == connect.CodeUnavailable
		return &Refusal{Message: failure.GetMessage(), Info: failure.GetInfo(), TooManyConns: crowded}
	}
	return connect.NewWireError(connect.Code(failure.GetCode()), errors.New(failure.GetMessage()))
}

// TurnedAway returns the rejection by a node that is at its limit of connections,
// or nil if res is something else.
func TurnedAway(res *http.Response) *Refusal {
	if res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Content-Type") != "application/json" {
		return nil
	}
	var failure struct {
		Message string
		Details []struct{ Type, Value string }
	}
	if json.NewDecoder(io.LimitReader(res.Body, maxUpgradeBytes)).Decode(&failure) != nil || len(failure.Details) != 1 {
		return nil
	}
	var info conclavev1.ErrorInfo
	value, err := base64.RawStdEncoding.DecodeString(failure.Details[0].Value)
	if err != nil || failure.Details[0].Type != string(info.ProtoReflect().Descriptor().FullName()) ||
		proto.Unmarshal(value, &info) != nil || info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_OVERLOADED {
		return nil
	}
	return &Refusal{Message: failure.Message, Info: &info, TooManyConns: true}
}
