package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
)

// RemoveOwnReplica removes this node's replica from the system shard. A leader is certain to apply
// that; a follower may never learn that it was committed.
func RemoveOwnReplica(ctx context.Context, c *Cluster) error {
	own := c.replicas.System()
	members, err := own.Members(ctx)
	if err != nil {
		return err
	}
	return own.Remove(ctx, members, own.ID())
}

// LeaderOf returns the batcher of a shard.
func LeaderOf(c *Cluster, shard uint64) *leader.Leader {
	r, _ := c.replicas.Replica(shard)
	return r.Leader()
}

// RequestTransfer asks Raft for a leadership transfer without holding back proposals.
func RequestTransfer(c *Cluster, shard uint64, to *Cluster) error {
	r, _ := c.replicas.Replica(shard)
	return r.TransferLeadership(to.id.ReplicaID)
}

// Campaign makes a follower campaign without a pre-vote.
func Campaign(c *Cluster, shard uint64) {
	r, _ := c.replicas.Replica(shard)
	known, _ := r.Leadership()
	r.Succeed(known.Leader, known.Term)
}

// FirstLogIndex returns the index of the first entry in a shard's Raft log.
func FirstLogIndex(c *Cluster, shard uint64) uint64 {
	r, _ := c.replicas.Replica(shard)
	return r.FirstLogIndex()
}

// NoteFormer acts as if a node of a replaced cluster had connected.
func NoteFormer(c *Cluster, name string) { c.registrar.NoteFormer(transport.Hello{Name: name}) }
