package etcd

import (
	"cmp"
	"context"
	"math"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
)

// Limits bound the calls that all clients of etcd's API together may have in progress at
// a node. Beyond them, a call fails at once with etcd's "too many requests". The zero
// value has the default limits.
type Limits struct {
	// Unanswered calls.
	Calls int64
	// Waits for a lock or an election, which do not count as calls.
	Waits int64
	// Bytes of requests, for each of these two.
	Bytes int64
	// Streams of watches, observers and snapshots, and as many of lease keep-alives.
	Streams int64
	// RangeBytes limits the keys and values in the response to one Range, which is in memory twice.
	// Zero means no limit.
	RangeBytes int64
}

// inProgress counts the calls, waits and streams of all clients.
type inProgress struct{ calls, waits, streams, keepAlives *budget.Budget }

func newInProgress(l Limits) inProgress {
	bytes := cmp.Or(l.Bytes, 256<<20)
	return inProgress{
		calls:      budget.New(cmp.Or(l.Calls, 32<<10), bytes),
		waits:      budget.New(cmp.Or(l.Waits, 50_000), bytes),
		streams:    budget.New(cmp.Or(l.Streams, 50_000), math.MaxInt64),
		keepAlives: budget.New(cmp.Or(l.Streams, 50_000), math.MaxInt64),
	}
}

// waiting are the calls that may wait.
var waiting = map[string]bool{
	"/v3lockpb.Lock/Lock":             true,
	"/v3electionpb.Election/Campaign": true,
}

// call counts a call until done is called.
func (p *inProgress) call(method string, req any, namespace func() string) (done func(), err error) {
	size := 0
	if message, ok := req.(proto.Message); ok {
		size = proto.Size(message)
	}
	if waiting[method] {
		return take(p.waits, size, namespace)
	}
	return take(p.calls, size, namespace)
}

// stream counts a stream until done is called. Keep-alives count separately, so that watches cannot
// cost a client its leases.
func (p *inProgress) stream(method string, namespace func() string) (done func(), err error) {
	if method == pb.Lease_LeaseKeepAlive_FullMethodName {
		return take(p.keepAlives, 0, namespace)
	}
	return take(p.streams, 0, namespace)
}

func take(from *budget.Budget, size int, namespace func() string) (done func(), err error) {
	claim, ok := from.ReserveFor(size, namespace)
	if !ok {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}
	return claim.Release, nil
}

// shareOf returns a function that names the caller's namespace for the budgets.
func (s *Server) shareOf(ctx context.Context) func() string {
	return func() string { return strconv.FormatUint(uint64(s.config.Rights.KnownMapping(ctx)), 10) }
}
