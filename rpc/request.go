package rpc

import (
	"hash/fnv"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// cancellation has no request ID of its own: a second one does no harm.
type cancellation struct {
	*conclavev1.CancelRequestRequest
}

func (cancellation) GetRequestId() *conclavev1.RequestId { return nil }

func planCancelRequest(req *conclavev1.CancelRequestRequest) (out change[*conclavev1.CancelRequestResponse], err error) {
	out.of = cancellation{req}
	err = validated(out.of, func(c *check) {
		if req.GetRequest() == nil {
			c.invalid("request", "is required: the request_id of the request to cancel")
		}
		c.requestID("request", req.GetRequest())
	})
	cancel := &logv1.CancelRequest{Client: req.GetRequest().GetClient(), Sequence: req.GetRequest().GetSequence()}
	out.command = &logv1.Command{Body: &logv1.Command_CancelRequest{CancelRequest: cancel}}
	out.respond = func(*logv1.Result) *conclavev1.CancelRequestResponse { return &conclavev1.CancelRequestResponse{} }
	return out, err
}

// separable is a request that can be a holder of its own.
type separable interface {
	mutation
	GetSeparate() bool
}

// separate rejects a separate request that nobody could cancel.
func (c *check) separate(req separable) {
	if req.GetSeparate() && req.GetRequestId() == nil {
		c.invalid("request_id", "is required for a separate request")
	}
}

// numbered is a request for mutexes that the log knows by a number.
type numbered interface {
	separable
	GetAsk() uint64
}

// askOf returns that number. A separate request needs none, and gets one from its ID, so that each retry has the same.
func askOf(req numbered) uint64 {
	if req.GetAsk() != 0 || !req.GetSeparate() {
		return req.GetAsk()
	}
	client := fnv.New64a()
	client.Write([]byte(req.GetRequestId().GetClient()))
	return (client.Sum64() + req.GetRequestId().GetSequence()) | 1<<63
}
