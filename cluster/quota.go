package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// QuotaError rejects a command because its namespace is over a quota. It matches ErrNoSpace for the
// size quota, and ErrOverloaded for the write quota.
type QuotaError = api.QuotaError

// NamespaceUsage returns the estimated size of a namespace on one of its replicas, and its size
// quota, which is 0 if it has none. It needs no quorum and checks no permissions.
func (c *Cluster) NamespaceUsage(ctx context.Context, ns api.Namespace) (used, maxBytes int64, err error) {
	answer, err := c.reader.Query(ctx, ns.Shard, api.ReadOptions{Serializable: true}, usageQuery(ns.ID))
	if err != nil {
		return 0, 0, err
	}
	if refusal := answer.GetRefusal(); refusal != nil {
		return 0, 0, &api.RefusedError{Refusal: refusal}
	}
	return answer.GetGetUsage().GetBytes(), c.catalog.NamespaceByID(ns.ID).GetQuota().GetMaxBytes(), nil
}

func usageQuery(namespace uint32) *queryv1.Query {
	return &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_GetUsage{GetUsage: &queryv1.GetUsage{}}}
}

// sizesTimeout is how long NamespaceSizes waits for a shard.
const sizesTimeout = 2 * time.Second

// NamespaceSizes returns the estimated sizes of namespaces by ID. It omits those that are not active,
// or whose shard does not respond.
func (c *Cluster) NamespaceSizes(ctx context.Context, namespaces []*logv1.Namespace) map[uint32]int64 {
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	byShard := make(map[uint64][]*queryv1.Query)
	for _, ns := range namespaces {
		if ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			byShard[ns.GetShardId()] = append(byShard[ns.GetShardId()], usageQuery(ns.GetId()))
		}
	}
	var mu sync.Mutex // protects sizes
	sizes := make(map[uint32]int64)
	var asking sync.WaitGroup
	for shard, queries := range byShard {
		asking.Go(func() {
			_ = c.reader.QueryAll(ctx, shard, api.ReadOptions{Serializable: true}, queries, func(i int, answer *queryv1.Answer) {
				if usage := answer.GetGetUsage(); usage != nil {
					mu.Lock()
					defer mu.Unlock()
					sizes[queries[i].GetNamespaceId()] = usage.GetBytes()
				}
			})
		})
	}
	asking.Wait()
	return sizes
}

// SetQuota changes the limits of a namespace that are not nil; 0 is no limit. The shard's leader
// enforces them once it has applied the change.
func (c *Cluster) SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (*logv1.Namespace, error) {
	return c.tables.SetQuota(ctx, name, maxBytes, maxWrites)
}

// TenantStats are a node's figures for a namespace that has a limit or its own shard.
type TenantStats = quota.Stats

// TenantStats returns the figures of all namespaces that have a limit or their own shard, by name.
func (c *Cluster) TenantStats() []TenantStats { return c.quota.Stats() }

// QuotaAlarm is a namespace that is near or over a quota.
type QuotaAlarm = quota.Alarm

// maxReportedAlarms limits the quota alarms in a node's status.
const maxReportedAlarms = 500

// QuotaAlarms returns the alarms of all reachable nodes by name, without asking them.
func (c *Cluster) QuotaAlarms() []QuotaAlarm {
	var reported []*peerv1.QuotaAlarm
	for _, r := range c.peers.Reports() {
		if r.Current(peers.ReportLasts) {
			reported = append(reported, r.Status.GetQuotaAlarms()...)
		}
	}
	return c.quota.Alarms(reported)
}
