package conclave

import (
	"context"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

func init() {
	jobs.Request = func(queue string, body []byte, opts any) *conclavev1.EnqueueRequest {
		return enqueueRequest(queue, body, opts.([]EnqueueOption))
	}
	jobs.Option = func(fields *conclavev1.EnqueueRequest) any {
		return enqueueOptionFunc(func(req *conclavev1.EnqueueRequest) { proto.Merge(req, fields) })
	}
}

// WithJobHeaders sets a function that adds headers, such as a trace context, to each job that the client
// enqueues, also in a transaction. It gets the context of the call and an empty map, and must be safe for
// concurrent use. Headers from WithHeaders take precedence. It does not apply to schedules.
func WithJobHeaders(add func(ctx context.Context, headers map[string]string)) Option {
	return optionFunc(func(cfg *config) { cfg.jobHeaders = add })
}

// withJobHeaders returns a transaction to which the client's hook has been applied. It does not change
// the original, whose operations belong to the caller.
func (c *Client) withJobHeaders(ctx context.Context, req *conclavev1.TxnRequest) *conclavev1.TxnRequest {
	if c.jobHeaders == nil || len(enqueuesOf(req)) == 0 {
		return req
	}
	req = proto.CloneOf(req)
	for _, job := range enqueuesOf(req) {
		c.jobHeaders.AddHeaders(ctx, job)
	}
	return req
}

// enqueuesOf includes the jobs of nested transactions.
func enqueuesOf(req *conclavev1.TxnRequest) (found []*conclavev1.EnqueueRequest) {
	for _, ops := range [...][]*conclavev1.TxnOp{req.GetSuccess(), req.GetFailure()} {
		for _, op := range ops {
			if job := op.GetEnqueue(); job != nil {
				found = append(found, job)
			}
			found = append(found, enqueuesOf(op.GetTxn())...)
		}
	}
	return found
}
