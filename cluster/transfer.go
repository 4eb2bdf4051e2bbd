package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// TransferLeader makes a node the leader of a shard, or of all shards if shard is 0,
// and waits until this node sees the change.
func (c *Cluster) TransferLeader(ctx context.Context, shard uint64, node string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	record := c.directory.node(node)
	if record == nil {
		return refused(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", node)
	}
	if !votes(record) {
		return refused(logv1.Reason_REASON_WRONG_STATE, "node %q does not vote in every shard, so it cannot lead", node)
	}
	shards := []uint64{shard}
	if shard == 0 {
		shards = c.id.shards()
	}
	for _, id := range shards {
		s := c.shards[id]
		if s == nil {
			return ErrNoShard
		}
		if err := c.transfer(ctx, s, record); err != nil {
			return fmt.Errorf("shard %d was not handed to node %q: %w", id, node, err)
		}
	}
	return nil
}

// votes reports whether a node votes in all shards, and stays.
func votes(node *logv1.Node) bool {
	return node.GetStage() == logv1.Node_STAGE_UNSPECIFIED && !node.GetLearner()
}

// transfer asks the shard's leader to hand over, until the target leads.
func (c *Cluster) transfer(ctx context.Context, s *shard, to *logv1.Node) error {
	for {
		leader, moved, err := c.waitLeader(ctx, s)
		switch {
		case err != nil:
			return err
		case leader == to.GetReplicaId():
			return nil
		case leader == s.replica:
			err = c.yield(ctx, s, to)
		default:
			if p := c.peerOf(leader); p != nil {
				_, err = p.service().TransferLeader(ctx,
					&peerv1.TransferLeaderRequest{ShardId: s.id, ToReplicaId: to.GetReplicaId()})
			}
		}
		if err != nil {
			s.log.Debug().Err(err).Msg("the leader could not hand over yet")
		}
		pause.Unless(ctx, moved, retryTransfer)
	}
}

const (
	// handOverTimeout is how long a leader tries to hand over to one node.
	handOverTimeout = time.Second
	// retryTransfer is how long to wait before asking a leader again.
	retryTransfer = 200 * time.Millisecond
	// drainPause is how long to wait between checks whether everything proposed is
	// applied, here and on the next leader.
	drainPause = 2 * time.Millisecond
)

// yield makes another node lead a shard that this one leads. A replica that has not
// applied everything committed does not campaign, and Raft then blocks the shard for an
// election timeout. So yield proposes nothing and first waits until the other node has
// caught up.
func (c *Cluster) yield(ctx context.Context, s *shard, to *logv1.Node) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	s.asLeader.Hold(true)
	defer s.asLeader.Hold(false)
	for !s.asLeader.Drained() {
		if !pause.For(ctx, drainPause) {
			return ErrUnavailable
		}
	}
	for last := s.machine.Applied(); ; {
		applied, err := c.appliedBy(ctx, to.GetName(), s.id)
		if err != nil {
			return err
		}
		if applied >= last {
			break
		}
		if !pause.For(ctx, drainPause) {
			return ErrUnavailable
		}
	}
	if err := s.raft.do(func(nh *dragonboat.NodeHost) error {
		return nh.RequestLeaderTransfer(s.id, to.GetReplicaId())
	}); err != nil {
		return err
	}
	for {
		info, moved := s.leader()
		if info.LeaderID != s.replica && info.LeaderID != raftio.NoLeader {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ErrUnavailable
		}
	}
}

// appliedBy returns a node's applied index in a shard.
func (c *Cluster) appliedBy(ctx context.Context, node string, shard uint64) (uint64, error) {
	shards, err := c.statusOf(ctx, node)
	if err != nil {
		return 0, err
	}
	for _, status := range shards {
		if status.Shard == shard {
			return status.Applied, nil
		}
	}
	return 0, ErrNoShard
}

// handOverShard hands a shard over to another node, trying the most advanced first.
func (c *Cluster) handOverShard(ctx context.Context, s *shard) error {
	for _, node := range c.successors(ctx, s) {
		err := c.yield(ctx, s, node)
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
	return ErrNoLeader
}

// successors returns the other nodes that vote and answer, the most advanced in the shard first.
func (c *Cluster) successors(ctx context.Context, s *shard) []*logv1.Node {
	applied := make(map[string]uint64)
	var nodes []*logv1.Node
	for _, node := range c.directory.records() {
		if node.GetName() == c.id.Name || !votes(node) {
			continue
		}
		if index, err := c.appliedBy(ctx, node.GetName(), s.id); err == nil {
			applied[node.GetName()] = index
			nodes = append(nodes, node)
		}
	}
	slices.SortStableFunc(nodes, func(a, b *logv1.Node) int {
		return cmp.Compare(applied[b.GetName()], applied[a.GetName()])
	})
	return nodes
}
