package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/governor"
)

// Placement returns this node's view of the placement policy, the nodes and the data shards. It needs
// no quorum, and also describes a cluster without placement.
func (c *Cluster) Placement() Placement { return c.governor.Placement() }

// SetPlacement enables placement or changes its policy. Replicas then move in the background.
func (c *Cluster) SetPlacement(ctx context.Context, change PlacementChange) (PlacementEffect, error) {
	return c.governor.SetPlacement(ctx, change)
}

// DrainMember begins to move all data replicas off a node or, with undo, lets it have some again.
func (c *Cluster) DrainMember(ctx context.Context, name string, undo bool) error {
	return c.governor.Drain(ctx, name, undo)
}

// AddShards creates shared shards for new namespaces, and returns when they are active.
func (c *Cluster) AddShards(ctx context.Context, count int) ([]uint64, error) {
	return c.governor.AddShards(ctx, count)
}

// MoveShard begins to move a replica of a shard. Balancing must be off.
func (c *Cluster) MoveShard(ctx context.Context, shard uint64, from, to string) error {
	return c.governor.Move(ctx, shard, from, to)
}

// DropShard deletes a shard without namespaces or, with lost, one without a quorum. It returns the
// names of the namespaces that it has deleted. The default namespace is then created again, empty.
func (c *Cluster) DropShard(ctx context.Context, shard uint64, lost bool) ([]string, error) {
	return c.governor.Drop(ctx, shard, governor.DropOptions{Lost: lost})
}

// DiscardLostShard is DropShard for a lost shard that has quarantined replicas, which it deletes too.
func (c *Cluster) DiscardLostShard(ctx context.Context, shard uint64) ([]string, error) {
	return c.governor.Drop(ctx, shard, governor.DropOptions{Lost: true, Quarantined: true})
}
