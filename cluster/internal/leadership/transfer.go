package leadership

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Transfers moves leadership. It is safe for concurrent use.
type Transfers struct {
	replicas *replica.Host
	catalog  *catalog.Catalog
	peers    *peers.Pool
}

// New returns the transfers of a node.
func New(replicas *replica.Host, known *catalog.Catalog, pool *peers.Pool) *Transfers {
	return &Transfers{replicas: replicas, catalog: known, peers: pool}
}

const (
	// yieldTimeout is how long a leader tries to transfer to one node.
	yieldTimeout = time.Second
	// retryTransfer is how long to wait before asking a leader again.
	retryTransfer = 200 * time.Millisecond
	// drainPause is how long to wait between checks whether everything proposed is
	// applied, here and on the next leader.
	drainPause = 2 * time.Millisecond
)

// Transfer makes a node the leader of a shard, or of all shards if shard is 0,
// and waits until this node sees the change.
func (t *Transfers) Transfer(ctx context.Context, shard uint64, node string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	record := t.catalog.Node(node)
	if record == nil {
		return api.Reject(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", node)
	}
	if !votes(record) {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q does not vote in every shard, so it cannot lead", node)
	}
	replicas := t.replicas.All()
	if shard != 0 {
		s, ok := t.replicas.Replica(shard)
		if !ok {
			return api.ErrNoShard
		}
		replicas = []*replica.Replica{s}
	}
	for _, s := range replicas {
		if err := t.Move(ctx, s, record); err != nil {
			return fmt.Errorf("cannot transfer the leadership of shard %d to node %q: %w", s.Shard(), node, err)
		}
	}
	return nil
}

// votes reports whether a node votes in all shards, and stays.
func votes(node *logv1.Node) bool {
	return node.GetStage() == logv1.Node_STAGE_UNSPECIFIED && !node.GetLearner()
}

// Move asks the shard's leader to transfer its leadership, until the target leads.
func (t *Transfers) Move(ctx context.Context, s *replica.Replica, to *logv1.Node) error {
	for {
		leader, moved, err := s.WaitLeader(ctx)
		switch {
		case err != nil:
			return err
		case leader == to.GetReplicaId():
			return nil
		case leader == s.ID():
			err = t.Yield(ctx, s, to)
		default:
			if p := t.peers.ByReplica(leader); p != nil {
				err = p.TransferLeader(ctx, s.Shard(), to.GetReplicaId())
			}
		}
		if err != nil {
			s.Log().Debug().Err(err).Msg("cannot transfer leadership yet")
		}
		pause.Unless(ctx, moved, retryTransfer)
	}
}

// Yield makes another node lead a shard that this one leads. A replica that has not
// applied everything committed does not campaign, and Raft then blocks the shard for an
// election timeout. So Yield proposes nothing and first waits until the other node has
// caught up.
func (t *Transfers) Yield(ctx context.Context, s *replica.Replica, to *logv1.Node) error {
	ctx, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	s.Leader().Hold(true)
	defer s.Leader().Hold(false)
	for !s.Leader().Drained() {
		if !pause.For(ctx, drainPause) {
			return api.ErrUnavailable
		}
	}
	for last := s.State().Applied(); ; {
		applied, err := t.peers.Applied(ctx, to.GetName(), s.Shard())
		if err != nil {
			return err
		}
		if applied >= last {
			break
		}
		if !pause.For(ctx, drainPause) {
			return api.ErrUnavailable
		}
	}
	if err := s.TransferLeadership(to.GetReplicaId()); err != nil {
		return err
	}
	for {
		info, moved := s.Leadership()
		if info.Leader != s.ID() && info.Leader != 0 {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return api.ErrUnavailable
		}
	}
}
