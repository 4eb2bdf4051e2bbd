package cluster

import (
	"context"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/conclavehq/conclave/internal/pause"
)

// campaignPause is how long a replica without others waits between two campaigns. The first
// ones fail, because a replica must apply its log before it can lead.
const campaignPause = 5 * time.Millisecond

// campaignAlone makes a replica that is the only one of its shard the leader at once. The
// election timeout is only of use if there may be another leader.
func (c *Cluster) campaignAlone(ctx context.Context, s *shard) {
	for {
		info, moved := s.leader()
		if info.LeaderID != raftio.NoLeader || ctx.Err() != nil {
			return
		}
		switch replicas, known := c.replicas(s.id); {
		case known && len(replicas) > 1:
			return
		case known && replicas[s.replica] != "":
			c.mux.Campaign(s.id, s.replica)
		}
		pause.Unless(ctx, moved, campaignPause)
	}
}

// replicas returns the voting replicas of a shard, as far as this node's has applied the
// log. known is false until it has applied something.
func (c *Cluster) replicas(shard uint64) (replicas map[uint64]string, known bool) {
	host, err := withHost(c.raft, func(nh *dragonboat.NodeHost) (*dragonboat.NodeHostInfo, error) {
		return nh.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true}), nil
	})
	if err != nil {
		return nil, false // stopping
	}
	for _, info := range host.ShardInfoList {
		if info.ShardID == shard {
			return info.Replicas, !info.Pending
		}
	}
	return nil, false
}
