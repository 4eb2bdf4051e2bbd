package balance

import (
	"context"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// Source is a service of a client.
type Source struct {
	Calls   *call.Client
	Service string
	// Namespace returns the client's namespace for a request.
	Namespace func() string
	// OnFallback reports that a pool has begun to choose expired instances. It does not block.
	OnFallback func()
}

// SourceOf returns a service of a *conclave.Client. The SDK sets it, for package grpcresolver.
var SourceOf func(client any, service string) Source

// Follow passes on the responses and the errors of the service's watch, until ctx is done or the client is closed.
func (s Source) Follow(ctx context.Context, apply func(*conclavev1.WatchInstancesResponse), failed func(error)) {
	open := func() *conclavev1.WatchInstancesRequest {
		return &conclavev1.WatchInstancesRequest{Namespace: s.Namespace(), Service: s.Service}
	}
	for failures := (call.Backoff{}); ctx.Err() == nil; pause.For(ctx, failures.Next(0)) {
		err := call.Follow(ctx, s.Calls, (*call.Streams).WatchInstances, open, func(res *conclavev1.WatchInstancesResponse) bool {
			apply(res)
			failures.Reset()
			return true
		})
		if ctx.Err() != nil {
			return
		}
		if failed(err); s.Calls.Ctx.Err() != nil {
			return
		}
		s.Calls.Log.Warn("the list of a service's instances is stale", "service", s.Service, "error", err)
	}
}
