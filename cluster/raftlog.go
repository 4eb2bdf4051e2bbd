package cluster

import (
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/leader"
)

// proposalTimeout is when Dragonboat drops its record of a proposal. It decides
// nothing: the leader learns an entry's outcome from the log.
const proposalTimeout = time.Minute

// raftLog is the log of a shard as its leader writes it.
type raftLog struct {
	shard *shard
}

// Propose implements leader.Raft.
func (l raftLog) Propose(entry []byte) (leader.Proposal, error) {
	state, err := withHost(l.shard.raft, func(nh *dragonboat.NodeHost) (*dragonboat.RequestState, error) {
		return nh.Propose(nh.GetNoOPSession(l.shard.id), entry, proposalTimeout)
	})
	if err != nil {
		return nil, err
	}
	return state, nil
}

// Leads implements leader.Raft.
func (l raftLog) Leads() (term uint64, moved <-chan struct{}) {
	info, moved := l.shard.leader()
	if info.LeaderID != l.shard.replica {
		return 0, moved
	}
	return info.Term, moved
}
