package cluster

import "context"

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
