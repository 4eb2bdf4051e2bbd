package replica

import (
	"context"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
)

// campaignPause is how long a replica without others waits between two campaigns. The first
// ones fail, because a replica must apply its log before it can lead.
const campaignPause = 5 * time.Millisecond

// campaignAlone makes a replica that is the only one of its shard the leader at once. The
// election timeout is only of use if there may be another leader.
func (r *Replica) campaignAlone(ctx context.Context) {
	for {
		info, moved := r.Leadership()
		if info.Leader != 0 || ctx.Err() != nil {
			return
		}
		switch replicas, known := r.voters(); {
		case known && len(replicas) > 1:
			return
		case known && replicas[r.id] != "":
			r.host.opts.Mux.Campaign(r.shard, r.id)
		}
		pause.Unless(ctx, moved, campaignPause)
	}
}

// voters returns the voting replicas of the shard, as far as this replica has applied the
// log. known is false until it has applied something.
func (r *Replica) voters() (replicas map[uint64]string, known bool) {
	info, known := r.shardInfo()
	return info.Replicas, known
}

// shardInfo returns Raft's view of the replica. known is false until it has applied something.
func (r *Replica) shardInfo() (info dragonboat.ShardInfo, known bool) {
	host, err := withHost(r.host.raft, func(nh *dragonboat.NodeHost) (*dragonboat.NodeHostInfo, error) {
		return nh.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true}), nil
	})
	if err != nil {
		return dragonboat.ShardInfo{}, false // stopping
	}
	for _, info := range host.ShardInfoList {
		if info.ShardID == r.shard {
			return info, !info.Pending
		}
	}
	return dragonboat.ShardInfo{}, false
}
