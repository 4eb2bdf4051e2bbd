package cluster

import "github.com/conclavehq/conclave/cluster/internal/raft/replica"

// ReplicaOf returns a node's replica of a shard, if it has one.
func ReplicaOf(c *Cluster, shard uint64) (*replica.Replica, bool) { return c.replicas.Replica(shard) }
