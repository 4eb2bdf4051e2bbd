package replica

import (
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
)

// proposalTimeout is when Dragonboat drops its record of a proposal. It decides
// nothing: the leader learns an entry's outcome from the log.
const proposalTimeout = time.Minute

// raftLog is the log of a shard as its leader writes it.
type raftLog struct {
	replica *Replica
}

// Propose implements leader.Raft.
func (l raftLog) Propose(entry []byte) (leader.Proposal, error) {
	state, err := withHost(l.replica.host.raft, func(nh *dragonboat.NodeHost) (*dragonboat.RequestState, error) {
		return nh.Propose(nh.GetNoOPSession(l.replica.shard), entry, proposalTimeout)
	})
	if err != nil {
		return nil, err
	}
	return state, nil
}

// Leads implements leader.Raft.
func (l raftLog) Leads() (term uint64, moved <-chan struct{}) {
	info, moved := l.replica.Leadership()
	if info.Leader != l.replica.id {
		return 0, moved
	}
	return info.Term, moved
}
