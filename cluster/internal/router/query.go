package router

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Query answers a query.
func (r *Router) Query(ctx context.Context, shard uint64, opts api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	var only *queryv1.Answer
	err := r.QueryAll(ctx, shard, opts, []*queryv1.Query{q}, func(_ int, answer *queryv1.Answer) { only = answer })
	return only, err
}

// QueryAll answers many queries from one state of a shard, and waits for
// that state only once. It calls answered in this goroutine, in order. An error applies
// to all queries that were not answered.
func (r *Router) QueryAll(ctx context.Context, shard uint64, opts api.ReadOptions, queries []*queryv1.Query,
	answered func(i int, answer *queryv1.Answer)) error {
	return r.reader.QueryAll(ctx, shard, opts, queries, answered)
}
