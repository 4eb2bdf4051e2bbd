package transport

import (
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Campaign makes this node's replica of a shard campaign without waiting for its election
// timeout, as a leader does that hands over. It has no effect while no NodeHost runs.
func (m *Mux) Campaign(shard, replica uint64) { m.Succeed(shard, replica, replica, 0) }

// Succeed is Campaign on behalf of the leader of a term. Raft ignores it in a later term.
func (m *Mux) Succeed(shard, replica, leader, term uint64) {
	t := m.raft()
	if t == nil || !t.enter() {
		return
	}
	defer t.wg.Done()
	t.onBatch(pb.MessageBatch{
		DeploymentId: t.cfg.Self.ClusterID,
		BinVer:       raftio.TransportBinVersion,
		Requests:     []pb.Message{{Type: pb.TimeoutNow, ShardID: shard, From: leader, To: replica, Term: term}},
	})
}
