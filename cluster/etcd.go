package cluster

import (
	"context"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// RaftView is what the header of every etcd response says about the node that sent it.
type RaftView struct {
	ClusterID uint64
	// MemberID is this node's; LeaderID is the leader's, 0 if unknown.
	MemberID, LeaderID uint64
	Term               uint64
	// RemoteIndex is the highest log index that a node without a replica has read.
	RemoteIndex uint64
}

// MemberID returns the ID by which etcd's clients know the node with a replica: one of 64 bits,
// as they expect, that no other node of any cluster has. It is 0 for no replica.
func MemberID(cluster, replicaID uint64) uint64 {
	if replicaID == 0 {
		return 0
	}
	// The finalizer of SplitMix64 maps different numbers to different ones.
	id := cluster + replicaID*0x9e3779b97f4a7c15
	id = (id ^ id>>30) * 0xbf58476d1ce4e5b9
	id = (id ^ id>>27) * 0x94d049bb133111eb
	return max(1, id^id>>31)
}

// RaftView returns this node's Raft status in a shard, without asking other nodes.
func (c *Cluster) RaftView(shard uint64) RaftView {
	view := RaftView{ClusterID: c.id.ClusterID, MemberID: MemberID(c.id.ClusterID, c.id.ReplicaID)}
	leader := c.locator.Leader(shard)
	view.LeaderID, view.Term = MemberID(c.id.ClusterID, leader.NodeID), leader.Term
	if leader.Reported {
		seen, _ := c.reader.Position(shard)
		view.RemoteIndex = seen.Index
	}
	return view
}

// EtcdURLs returns the URLs of a node for etcd clients: those of its port for them, if this node
// knows any, and otherwise its client URLs.
func (c *Cluster) EtcdURLs(node *logv1.Node) []string {
	urls := c.cfg.EtcdURLs
	if node.GetName() != c.id.Name {
		urls = c.peers.Reports().Of(node.GetName()).Status.GetEtcdUrls()
	}
	if len(urls) == 0 {
		return node.GetClientUrls()
	}
	return urls
}

// ServedByEtcd reports whether an etcd serves a peer URL. Of cfg, it uses only Dial and Secure,
// which may be nil. It waits for at most a second, and is false if there is no response.
func ServedByEtcd(ctx context.Context, cfg *Config, peerURL string) bool {
	return cfg.network().ServedByEtcd(ctx, peerURL)
}
