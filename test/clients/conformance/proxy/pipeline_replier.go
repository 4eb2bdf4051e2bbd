package proxy

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Each message of a stream costs its size and messageCost.
const messageCost = 64

// replier turns the HTTP response to a pipelined call into replies.
type replier struct {
	pipeline *pipeline
	id       uint64
	streams  bool
	ctx      context.Context
	cancel   context.CancelCauseFunc

	header http.Header
	status int
	body   []byte // what has not been sent
	ended  bool

	unprocessed atomic.Int64
	changed     chan struct{}
}

func newReplier(ctx context.Context, l *pipeline, call pipelinedCall) *replier {
	method := methodOf(call.Procedure)
	w := &replier{
		pipeline: l, id: call.CallID, streams: method != nil && method.IsStreamingServer(),
		header: make(http.Header), status: http.StatusOK, changed: make(chan struct{}, 1),
	}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	return w
}

func (w *replier) Header() http.Header { return w.header }

func (w *replier) WriteHeader(status int) { w.status = status }

func (*replier) Flush() {}

func (w *replier) Write(data []byte) (int, error) {
	w.body = append(w.body, data...)
	for w.streams && w.status == http.StatusOK && len(w.body) >= envelopeBytes {
		end := envelopeBytes + int(binary.BigEndian.Uint32(w.body[1:]))
		if len(w.body) < end {
			break
		}
		last, message := w.body[0] != 0, w.body[envelopeBytes:end]
		if w.body = w.body[end:]; last {
			w.endStream(message)
		} else if err := w.sendMessage(message); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

func (w *replier) processed(cost uint64) {
	w.unprocessed.Add(-int64(cost))
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (w *replier) sendMessage(message []byte) error {
	for w.unprocessed.Load() >= w.pipeline.window {
		select {
		case <-w.changed:
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	cost := len(message) + messageCost
	w.unprocessed.Add(int64(cost))
	w.reply(&conclavev1.Reply{Response: message, More: true, Cost: uint64(cost)})
	return nil
}

func (w *replier) endStream(message []byte) {
	var end struct{ Error *connectError }
	if err := json.Unmarshal(message, &end); err != nil {
		panic(err)
	}
	w.ended = true
	w.reply(&conclavev1.Reply{Error: end.Error.callError()})
}

// finish sends the response of a unary call. A pipeline cannot carry a proxy's error page, or a stream
// that is cut, so the connection then breaks, and after a page the client can no longer upgrade.
func (w *replier) finish() {
	var failure connectError
	switch {
	case w.ended:
	case w.status == http.StatusOK && !w.streams:
		w.reply(&conclavev1.Reply{Response: w.body})
	case w.status == http.StatusOK:
		panic(http.ErrAbortHandler)
	case json.Unmarshal(w.body, &failure) == nil:
		w.reply(&conclavev1.Reply{Error: failure.callError()})
	default:
		w.pipeline.proxy.RejectPipelines()
	}
}

func (w *replier) reply(reply *conclavev1.Reply) {
	reply.CallId = w.id
	response := &conclavev1.PipelineResponse{Replies: []*conclavev1.Reply{reply}}
	if leader := w.header.Get("Conclave-Leader"); leader != "" {
		response.LeaderUrls = strings.Split(leader, ",")
	}
	w.pipeline.send(response)
}

// connectError is an error in the Connect protocol.
type connectError struct {
	Code    connect.Code
	Message string
	Details []struct{ Value string }
}

// callError returns the same error for a pipeline. e may be nil.
func (e *connectError) callError() *conclavev1.CallError {
	if e == nil {
		return nil
	}
	failure := &conclavev1.CallError{Code: uint32(e.Code), Message: e.Message, Info: &conclavev1.ErrorInfo{}}
	for _, detail := range e.Details {
		must(proto.Unmarshal(value(base64.RawStdEncoding.DecodeString(detail.Value)), failure.Info))
	}
	return failure
}
