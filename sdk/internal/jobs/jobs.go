// Package jobs builds the requests about jobs within the service's limits, for the SDK and its subpackages.
package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Option is what a conclave.EnqueueOption consists of. Only an OptionFunc implements it.
type Option interface {
	apply(*conclavev1.EnqueueRequest)
}

// OptionFunc is an Option that sets fields of the request.
type OptionFunc func(*conclavev1.EnqueueRequest)

func (f OptionFunc) apply(req *conclavev1.EnqueueRequest) { f(req) }

// Request returns the request that enqueues a job.
func Request[O Option](queue string, body []byte, opts []O) *conclavev1.EnqueueRequest {
	req := &conclavev1.EnqueueRequest{Queue: queue, Body: &conclavev1.Value{Kind: &conclavev1.Value_Bytes{Bytes: body}}}
	for _, opt := range opts {
		opt.apply(req)
	}
	return req
}

// Hook is the function of a WithJobHeaders option. It may be nil.
type Hook func(ctx context.Context, headers map[string]string)

// AddHeaders adds the hook's headers to a request, except those that it already has or that do not fit. The
// smallest go first, so that baggage cannot displace a trace's ID. It does not change the request's current map.
func (h Hook) AddHeaders(ctx context.Context, req *conclavev1.EnqueueRequest) {
	if h == nil {
		return
	}
	added := make(map[string]string)
	h(ctx, added)
	req.Headers = AddIfFits(req.GetHeaders(), added)
}

// AddIfFits returns a copy of headers or labels with those of the added ones that are new and fit, the smallest first.
func AddIfFits(given, added map[string]string) map[string]string {
	headers := make(map[string]string)
	maps.Copy(headers, given)
	bySize := func(a, b string) int { return cmp.Or(len(a)+len(added[a])-len(b)-len(added[b]), cmp.Compare(a, b)) }
	for _, key := range slices.SortedFunc(maps.Keys(added), bySize) {
		if _, own := headers[key]; own {
			continue
		}
		if headers[key] = added[key]; checkHeaders(headers) != nil {
			delete(headers, key)
		}
	}
	return headers
}
