package cluster

import (
	"github.com/lni/dragonboat/v4/raftio"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Namespace is a namespace and the shard that has it.
type Namespace struct {
	Name  string
	ID    uint32
	Shard uint64
}

// ReadOptions sets how current the answer of a query must be.
type ReadOptions struct {
	// Serializable answers from this node's state without waiting. Otherwise the answer
	// is linearizable: it reflects everything acknowledged before the call.
	Serializable bool
	// MinIndex is the log index, e.g. of a Result, that the answer must include.
	MinIndex uint64
}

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
	// While there are any, the cluster refuses writes that make its state larger.
	NoSpace []string
	// Successor is the ID of a cluster that was made of this one, as if its majority was lost;
	// 0 if none is known.
	Successor uint64
	KeyHistory
}

// ShardStatus is a node's view of one shard.
type ShardStatus struct {
	Shard   uint64
	Applied uint64
	Term    uint64
	// Epoch is the term of the last leader that claimed the shard.
	Epoch uint64
	// Leader is the name of the leading node, empty if unknown. IsLeader reports
	// whether the node itself leads.
	Leader   string
	IsLeader bool
	// Elections is how many leaders this node has seen since it started.
	Elections uint64
}

// Member is a node of the cluster: its record in the system shard and its current
// status.
type Member struct {
	Node *logv1.Node
	// Reachable reports whether the node answered on its peer port.
	Reachable bool
	// Shards is the node's view of its replicas, if it is reachable.
	Shards []ShardStatus
}

// NodeHash is one replica's hash.
type NodeHash struct {
	Node string
	// Hash is empty when Err is set.
	Hash string
	// Err is why the node returned no hash.
	Err error
}

// Current reports whether linearizable reads need not wait: this is the only node, and serves all
// shards.
func (c *Cluster) Current() bool {
	for _, s := range c.shards {
		if !s.current() {
			return false
		}
	}
	return true
}

// LeaderURLs returns the client URLs of the node that leads a shard; nil if that is
// this node, or unknown.
func (c *Cluster) LeaderURLs(shard uint64) []string {
	s := c.shards[shard]
	if s == nil {
		return nil
	}
	info, _ := s.leader()
	if info.LeaderID == raftio.NoLeader || info.LeaderID == s.replica {
		return nil
	}
	return c.directory.node(c.directory.nameOf(info.LeaderID)).GetClientUrls()
}

// Standing is what the header of every etcd response says about the node that sent it.
type Standing struct {
	ClusterID uint64
	// MemberID is this node's; LeaderID is the leader's, 0 if unknown.
	MemberID, LeaderID uint64
	Term               uint64
}

// MemberID returns the ID by which etcd's clients know the node with a replica: one of 64 bits,
// as they expect, that no other node of any cluster has. It is 0 for no replica.
func MemberID(cluster, replica uint64) uint64 {
	if replica == 0 {
		return 0
	}
	// The finalizer of SplitMix64 maps different numbers to different ones.
	id := cluster + replica*0x9e3779b97f4a7c15
	id = (id ^ id>>30) * 0xbf58476d1ce4e5b9
	id = (id ^ id>>27) * 0x94d049bb133111eb
	return max(1, id^id>>31)
}

// Standing returns this node's standing in a shard, without asking other nodes.
func (c *Cluster) Standing(shard uint64) Standing {
	standing := Standing{ClusterID: c.id.ClusterID, MemberID: MemberID(c.id.ClusterID, c.id.ReplicaID)}
	if s := c.shards[shard]; s != nil {
		info, _ := s.leader()
		standing.LeaderID, standing.Term = MemberID(c.id.ClusterID, info.LeaderID), info.Term
	}
	return standing
}
