package replica

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Members is the Raft membership of a shard at one moment. The methods that change the
// membership take it, and fail if it has changed since.
type Members struct{ raft *dragonboat.Membership }

// Voters returns the IDs of the voting replicas.
func (m Members) Voters() []uint64 { return slices.Sorted(maps.Keys(m.raft.Nodes)) }

// Votes reports whether a replica is a voting member.
func (m Members) Votes(id uint64) bool {
	_, votes := m.raft.Nodes[id]
	return votes
}

// Has reports whether a replica is a member, voting or not.
func (m Members) Has(id uint64) bool {
	_, learns := m.raft.NonVotings[id]
	return learns || m.Votes(id)
}

// Removed reports whether a replica was removed, so that it can never be added.
func (m Members) Removed(id uint64) bool {
	_, removed := m.raft.Removed[id]
	return removed
}

// Members reads the membership of the shard linearizably. A request that is lost in a leader
// change is retried.
func (r *Replica) Members(ctx context.Context) (Members, error) {
	if r.Quarantined() != nil {
		return Members{}, api.Reject(logv1.Reason_REASON_WRONG_STATE, "this node's replica of shard %d is quarantined: use another endpoint", r.shard)
	}
	for {
		_, moved := r.Leadership()
		attempt, cancel := context.WithTimeout(ctx, readTimeout)
		go func() {
			select {
			case <-moved:
				cancel()
			case <-attempt.Done():
			}
		}()
		var members *dragonboat.Membership
		err := r.host.raft.await(attempt, func(ctx context.Context, nh *dragonboat.NodeHost) (err error) {
			members, err = nh.SyncGetShardMembership(ctx, r.shard)
			return err
		})
		cancel()
		if err == nil {
			return Members{members}, nil
		}
		if r.host.opts.Stopping.Err() != nil || errors.Is(err, dragonboat.ErrShardNotFound) {
			return Members{}, api.ErrStopped
		}
		if ctx.Err() != nil {
			return Members{}, api.ErrUnavailable
		}
		pause.Unless(ctx, moved, readPause)
	}
}

// AddVoter adds a node's replica to the shard as a voter, or promotes it if it is a learner.
func (r *Replica) AddVoter(ctx context.Context, current Members, node *logv1.Node) error {
	return r.host.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return nh.SyncRequestAddReplica(ctx, r.shard, node.GetReplicaId(), r.target(node), current.raft.ConfigChangeID)
	})
}

// AddLearner adds a node's replica to the shard without a vote.
func (r *Replica) AddLearner(ctx context.Context, current Members, node *logv1.Node) error {
	return r.host.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return nh.SyncRequestAddNonVoting(ctx, r.shard, node.GetReplicaId(), r.target(node), current.raft.ConfigChangeID)
	})
}

// Remove removes a replica from the shard.
func (r *Replica) Remove(ctx context.Context, current Members, id uint64) error {
	return r.host.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return nh.SyncRequestDeleteReplica(ctx, r.shard, id, current.raft.ConfigChangeID)
	})
}

// TransferLeadership asks Raft to make another replica the leader. It does not wait.
func (r *Replica) TransferLeadership(to uint64) error {
	return r.host.raft.do(func(nh *dragonboat.NodeHost) error { return nh.RequestLeaderTransfer(r.shard, to) })
}

// target returns the address under which Raft knows a node.
func (r *Replica) target(node *logv1.Node) string {
	return datadir.NodeHostID(r.host.opts.Identity.ClusterID, node.GetName(), node.GetGeneration())
}
