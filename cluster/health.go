package cluster

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/internal/api/condition"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Ready returns a channel that is closed when this node is registered in its cluster,
// which requires a quorum, and knows the default namespace and a leader of every shard. With
// placement, a leader of the system shard is enough.
func (c *Cluster) Ready() <-chan struct{} {
	return c.registrar.Ready()
}

// Healthy returns nil if this node can serve, i.e. if every shard has a leader,
// otherwise what is wrong. With placement, only the system shard counts.
func (c *Cluster) Healthy() error {
	if c.life.stopping.Err() != nil {
		return api.ErrStopped
	}
	for _, s := range c.replicas.All() {
		if info, _ := s.Leadership(); info.Leader == 0 && (s.Shard() == api.SystemShard || !c.catalog.Placed() && s.Serving()) {
			return api.ErrNoLeader
		}
	}
	return nil
}

// Condition returns whether this node is slow or aside. It takes no lock.
func (c *Cluster) Condition() condition.Condition { return c.fitness.Condition() }

// Conditions returns the condition of each reachable member that is unwell, without asking them.
func (c *Cluster) Conditions() map[string]condition.Condition {
	all := map[string]condition.Condition{c.id.Name: api.ConditionOf(c.report())}
	for _, r := range c.peers.Reports() {
		if r.Node != c.id.Name && r.Current(peers.ReportLasts) {
			all[r.Node] = api.ConditionOf(r.Status)
		}
	}
	maps.DeleteFunc(all, func(_ string, c condition.Condition) bool { return c == condition.Well })
	return all
}

// Stale reports whether this node has a replica of a shard that has been unable for 3 s to confirm that it
// is current. Its waits and watches may then miss commits, even if it knows a leader.
func (c *Cluster) Stale(shard uint64) bool { return c.fitness.Stale(shard) }

// Lag returns an age such that this node has every write that was acknowledged earlier, if it knows one.
func (c *Cluster) Lag() (lag time.Duration, known bool) { return c.fitness.Lag() }

// Works returns nil if this node does its own part in every shard, and an error if one of
// its replicas is still unresponsive when ctx is done, which a restart of the process may fix. What
// other nodes cause is not an error: a node without a quorum works.
func (c *Cluster) Works(ctx context.Context) error {
	for _, s := range c.replicas.All() {
		if !s.Serving() {
			continue
		}
		if err := s.Works(ctx); err != nil && c.life.stopping.Err() == nil && s.Serving() {
			return fmt.Errorf("the replica of shard %d is not responding: %w", s.Shard(), err)
		}
	}
	return nil
}

// ReadShards reads from this node's replica of every shard, and returns the first error. With
// placement, it skips the data shards that have no replica here or no leader.
func (c *Cluster) ReadShards(ctx context.Context, read api.ReadOptions) error {
	for _, id := range c.catalog.Shards() {
		if s, ok := c.replicas.Replica(id); ok && s.Quarantined() != nil {
			continue
		}
		if id != api.SystemShard && c.catalog.Placed() && !(c.HasReplica(id) && c.locator.Leader(id).Known) {
			continue
		}
		if _, err := c.reader.Query(ctx, id, read, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}}); err != nil {
			return fmt.Errorf("shard %d: %w", id, err)
		}
	}
	return nil
}

// Current reports whether linearizable reads need not wait: this is the only node, and serves all
// shards.
func (c *Cluster) Current() bool {
	for _, s := range c.replicas.All() {
		if !s.Current() || !c.HasReplica(s.Shard()) {
			return false
		}
	}
	return true
}
