package connection

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// maxQuiet is how long a stream without heartbeats is trusted over HTTP/1.1, where no ping finds a silent peer.
const maxQuiet = 30 * time.Second

var errQuiet = errors.New("the stream has had no message for too long")

// Quiet is a stream without heartbeats that begins with the current state. Over HTTP/1.1, it ends with RESYNC after
// maxQuiet without a message, so that the caller opens it again.
type Quiet[Res procedures.Message] struct {
	wire.Stream[Res]
	ctx      context.Context
	limit    *time.Timer // nil over HTTP/2
	received bool
}

func openQuiet[Res, Req procedures.Message](ctx context.Context, s *Services, path string, req Req) (_ *Quiet[Res], err error) {
	q := &Quiet[Res]{ctx: ctx}
	if s.version != nil && s.version.onlyHTTP1(ctx) {
		var cancel context.CancelCauseFunc
		q.ctx, cancel = context.WithCancelCause(ctx)
		q.limit = time.AfterFunc(maxQuiet, func() { cancel(errQuiet) })
		defer q.limit.Stop()
	}
	q.Stream, err = openStream[Res](q.ctx, s, path, req)
	return q, q.explain(err)
}

// Receive waits for the next message. It returns false when the stream has ended.
func (q *Quiet[Res]) Receive() bool {
	if q.limit != nil {
		q.limit.Reset(maxQuiet)
		defer q.limit.Stop()
	}
	received := q.Stream.Receive()
	q.received = q.received || received
	return received
}

// Err returns the reason why the stream ended.
func (q *Quiet[Res]) Err() error { return q.explain(q.Stream.Err()) }

func (q *Quiet[Res]) explain(err error) error {
	switch {
	case err == nil || context.Cause(q.ctx) != errQuiet:
		return err
	case q.received:
		return &Refusal{Message: errQuiet.Error(), Info: &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_RESYNC}}
	}
	return connect.NewError(connect.CodeUnavailable, errQuiet)
}
