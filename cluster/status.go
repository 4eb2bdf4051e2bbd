package cluster

import logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"

// Status is this node's view of itself and its shards.
type Status struct {
	Name      string
	ClusterID uint64
	ReplicaID uint64
	Version   string
	Shards    []ShardStatus
	Members   []*logv1.Node
	// Unstarted lists the founders that have never registered, and so are not in Members.
	Unstarted []*logv1.Node
	// Conflicts lists the peers that are running, but not as members of this cluster.
	Conflicts []Conflict
	// NoSpace lists the nodes whose disks are nearly full, as far as this node knows.
	// While there are any, the cluster rejects writes that make its state larger.
	NoSpace []string
	// NoMemory lists the nodes whose in-memory state is at its limit. While there are any, the
	// cluster rejects writes that add to that state.
	NoMemory []string
	// Successor is the ID of a cluster that was made of this one, as if its quorum was lost;
	// 0 if none is known.
	Successor uint64
	KeyHistory
}

// Status returns this node's view of itself and its shards, without asking other nodes.
func (c *Cluster) Status() Status {
	return Status{
		Name: c.id.Name, ClusterID: c.id.ClusterID, ReplicaID: c.id.ReplicaID, Version: c.cfg.Version,
		Shards: c.peers.LocalShards(), Members: c.catalog.Nodes(), Unstarted: c.catalog.Unstarted(),
		Conflicts: c.registrar.Conflicts(), Successor: c.registrar.Successor(),
		NoSpace: c.disk.Alarms(), NoMemory: c.memory.Alarms(), KeyHistory: c.disk.KeyHistory(),
	}
}

// StateMemory returns the size of the records that this node's replicas must keep in memory.
func (c *Cluster) StateMemory() int64 { return c.replicas.StateMemory() }

// IsLearner reports whether the node itself is a learner.
func (s Status) IsLearner() bool {
	for _, node := range s.Members {
		if node.GetName() == s.Name {
			return node.GetLearner()
		}
	}
	return false
}

// LeaderURLs returns the client URLs of the node that leads a shard; nil if that is
// this node, or unknown.
func (c *Cluster) LeaderURLs(shard uint64) []string {
	s, ok := c.replicas.Replica(shard)
	if !ok {
		return nil
	}
	info, _ := s.Leadership()
	if info.Leader == 0 || info.Leader == s.ID() {
		return nil
	}
	return c.catalog.Node(c.catalog.NameOf(info.Leader)).GetClientUrls()
}
