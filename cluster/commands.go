package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Propose applies a command and returns its result; a rejection by the state machine is a result.
// The command is forwarded to the shard's leader if another node leads. It is retried
// until ctx is done if that is safe: if it was certainly not applied, or if it has a
// request ID, so that applying it again returns the first result (promise D5).
func (c *Cluster) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	return c.router.Propose(ctx, shard, cmd)
}

// ProposeAll proposes many commands as Propose does, at hardly more than the cost of
// one. It calls decided in this goroutine as commands are decided, once for those of
// one log entry, and returns when all are. The slice is only valid during the call.
// A namespace's commands in one log entry keep their order; others may be reordered.
func (c *Cluster) ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome)) {
	c.router.ProposeAll(ctx, shard, cmds, decided)
}

// Query answers a query from this node's replica or, if it has none, from another node's.
func (c *Cluster) Query(ctx context.Context, shard uint64, opts api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	return c.reader.Query(ctx, shard, opts, q)
}

// QueryAll answers many queries from one state of a shard, and waits for
// that state only once. It calls answered in this goroutine, in order. An error applies
// to all queries that were not answered.
func (c *Cluster) QueryAll(ctx context.Context, shard uint64, opts api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	return c.reader.QueryAll(ctx, shard, opts, queries, answered)
}

// Subscribe subscribes to the events of a shard. The subscription gets feed.ErrReset when they begin
// to come from another replica. Neither it nor Watch checks permissions: see package rights.
func (c *Cluster) Subscribe(ctx context.Context, shard uint64, f feed.Filter) (*feed.Subscription, error) {
	return c.reader.Subscribe(ctx, shard, f)
}

// Watch begins a watch of keys in a shard.
func (c *Cluster) Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error) {
	return c.reader.Watch(ctx, shard, req)
}
