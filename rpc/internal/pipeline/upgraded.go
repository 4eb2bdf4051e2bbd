package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// holderMessageBytes is the size up to which a connection for renewals and releases never waits for memory.
const holderMessageBytes = 256 << 10

// upgraded is a stream on an upgraded connection.
type upgraded struct {
	*wire.Conn
	server *Server
	json   bool
	ctx    context.Context
	// uploads holds memory for the message that was received last. Its Transfer supervises the receiver, and sends
	// the sender.
	uploads *budget.Account
	sends   *budget.Transfer
	// Only the receiver uses these. arriving is set while a message with memory of its own arrives, and renewing if
	// the last call was a renewal or a release.
	arriving, renewing bool
}

func (s *Server) newUpgraded(ctx context.Context, conn *wire.Conn, json bool) *upgraded {
	cut := func() { _ = conn.Close() }
	u := &upgraded{Conn: conn, server: s, json: json, ctx: ctx, uploads: s.Budget.Account(nil, 0), sends: s.Budget.Transfer(cut)}
	u.uploads.Transfer, conn.Meter = s.Budget.Transfer(cut), u
	u.uploads.Persist()
	return u
}

func (u *upgraded) close() {
	u.uploads.Close()
	u.sends.Close()
}

// Arriving implements wire.Meter.
func (u *upgraded) Arriving(size int) error {
	if size <= budget.FreeUpload || u.renewing && size <= holderMessageBytes {
		return nil
	}
	if err := u.uploads.Upload(u.ctx, func() int { return size }); err != nil {
		return err
	}
	u.arriving = true
	u.uploads.Transfer.Begin()
	return nil
}

// Received implements wire.Meter.
func (u *upgraded) Received(bytes int) { u.uploads.Transfer.Moved(bytes) }

// Sent implements wire.Meter.
func (u *upgraded) Sent(bytes int) { u.sends.Moved(bytes) }

// Send sends a message.
func (u *upgraded) Send(response *conclavev1.PipelineResponse) error {
	return u.sendAfter(nil, response)
}

func (u *upgraded) sendAfter(preface []byte, response *conclavev1.PipelineResponse) error {
	u.sends.Begin()
	defer u.sends.End()
	if !u.json {
		return u.SendAfter(preface, response)
	}
	encoded, err := encodeJSON(response)
	if err != nil {
		return err
	}
	return u.SendAfter(preface, &encoded)
}

// Receive waits for a message.
func (u *upgraded) Receive() (*conclavev1.PipelineRequest, error) {
	u.uploads.TryUpload(0) // the calls of the last message count by themselves now
	request, err := u.decode()
	if calls := request.GetCalls(); len(calls) > 0 && calls[len(calls)-1].GetProcedure() != 0 {
		u.renewing = u.server.procedures.find(calls[len(calls)-1].GetProcedure()).Holder
	}
	return request, err
}

func (u *upgraded) decode() (*conclavev1.PipelineRequest, error) {
	if u.json {
		var encoded wire.Encoded
		if err := u.receive(&encoded); err != nil {
			return nil, err
		}
		return u.server.decodeJSON(encoded)
	}
	request := &conclavev1.PipelineRequest{}
	return request, u.receive(request)
}

func (u *upgraded) receive(message wire.Message) error {
	err := u.Conn.Receive(message)
	if u.arriving {
		u.arriving = false
		u.uploads.Transfer.End()
	}
	switch {
	case err == nil:
		return nil
	case u.ctx.Err() != nil && errors.Is(err, context.Cause(u.ctx)):
		return err
	case errors.Is(err, wire.ErrTooLarge):
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE, "a message of the stream is larger than %d bytes", u.server.MaxReadBytes)
	case errors.Is(err, shape.ErrTooComplex):
		return apierror.Unreadable(err)
	}
	return goneError(err)
}

// errGone means that the caller has closed the connection. Unlike on a stream of Connect,
// a caller that stops sending here has also stopped reading.
var errGone = fmt.Errorf("pipeline: the client disconnected: %w", context.Canceled)

func goneError(err error) error {
	if errors.Is(err, io.EOF) {
		return errGone
	}
	return fmt.Errorf("%w: %w", errGone, err)
}
