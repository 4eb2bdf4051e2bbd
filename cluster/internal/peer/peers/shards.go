package peers

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// LocalShards returns this node's view of its replicas.
func (p *Pool) LocalShards() []api.ShardStatus {
	var shards []api.ShardStatus
	for _, r := range p.replicas.All() {
		if r.Quarantined() != nil {
			continue
		}
		info, _ := r.Leadership()
		shards = append(shards, api.ShardStatus{
			Shard: r.Shard(), Applied: r.State().Applied(), Term: info.Term, Epoch: r.State().Epoch(),
			Leader: p.catalog.NameOf(info.Leader), IsLeader: info.Leader == r.ID(), Elections: r.Elections(),
			Committed: r.Committed(),
		})
	}
	return shards
}

// Report returns the status of this node's replicas for another node.
func (p *Pool) Report() (shards []*peerv1.ShardStatus) {
	for _, r := range p.replicas.All() {
		if r.Quarantined() != nil {
			continue
		}
		info, _ := r.Leadership()
		status := &peerv1.ShardStatus{
			ShardId: r.Shard(), ReplicaId: r.ID(), AppliedIndex: r.State().Applied(), Term: info.Term,
			LeaderReplicaId: info.Leader, IsLeader: info.Leader == r.ID(), StateBytes: r.Size(), MemoryBytes: r.Memory(),
		}
		_, status.Pinned = r.Tenure()
		shards = append(shards, status)
	}
	return shards
}

// Shards returns a member's view of its replicas. The member may be this node.
func (p *Pool) Shards(ctx context.Context, name string) ([]api.ShardStatus, error) {
	shards, _, err := p.Describe(ctx, name)
	return shards, err
}

// Describe is Shards, but also returns the status of a member other than this node.
func (p *Pool) Describe(ctx context.Context, name string) ([]api.ShardStatus, *peerv1.StatusResponse, error) {
	if name == p.client.id.Name {
		return p.LocalShards(), nil, nil
	}
	peer := p.Get(name)
	if peer == nil {
		return nil, nil, api.ErrUnavailable
	}
	response, err := peer.Status(ctx, &peerv1.StatusRequest{})
	if err != nil {
		return nil, nil, err
	}
	shards := make([]api.ShardStatus, 0, len(response.GetShards()))
	for _, s := range response.GetShards() {
		shards = append(shards, api.ShardStatus{
			Shard: s.GetShardId(), Applied: s.GetAppliedIndex(), Term: s.GetTerm(),
			Leader: p.catalog.NameOf(s.GetLeaderReplicaId()), IsLeader: s.GetIsLeader(),
		})
	}
	return shards, response, nil
}

// Applied returns a member's applied index in a shard.
func (p *Pool) Applied(ctx context.Context, name string, shard uint64) (uint64, error) {
	shards, err := p.Shards(ctx, name)
	if err != nil {
		return 0, err
	}
	for _, status := range shards {
		if status.Shard == shard {
			return status.Applied, nil
		}
	}
	return 0, api.ErrNoShard
}

// AwaitsRebuild reports whether a member has data of a shard that it cannot serve now, because it is starting or
// has quarantined it. The member may be this node.
func (p *Pool) AwaitsRebuild(ctx context.Context, name string, shard uint64) bool {
	if name == p.client.id.Name {
		r, ok := p.replicas.Replica(shard)
		return ok && r.Quarantined() != nil
	}
	_, status, err := p.Describe(ctx, name)
	return Resuming(err) || Quarantined(status, shard) && ShardOf(status, shard) == nil
}
