package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// QuotaError rejects a command because its namespace is over a quota. It matches ErrNoSpace for the
// size quota, and ErrOverloaded for the write quota.
type QuotaError = api.QuotaError

// NamespaceUsage returns the estimated size of a namespace on one of its replicas, and its size
// quota, which is 0 if it has none. It needs no quorum and checks no permissions.
func (c *Cluster) NamespaceUsage(ctx context.Context, ns Namespace) (used, maxBytes int64, err error) {
	answer, err := c.router.Query(ctx, ns.Shard, ReadOptions{Serializable: true},
		&queryv1.Query{NamespaceId: ns.ID, Body: &queryv1.Query_GetUsage{GetUsage: &queryv1.GetUsage{}}})
	if err != nil {
		return 0, 0, err
	}
	if refusal := answer.GetRefusal(); refusal != nil {
		return 0, 0, &RefusedError{Refusal: refusal}
	}
	return answer.GetGetUsage().GetBytes(), c.catalog.NamespaceByID(ns.ID).GetQuota().GetMaxBytes(), nil
}
