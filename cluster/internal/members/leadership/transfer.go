package leadership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Transfers moves leadership. It is safe for concurrent use.
type Transfers struct {
	replicas *replica.Host
	catalog  *catalog.Catalog
	peers    *peers.Pool
	locator  *locator.Locator
}

// New returns the transfers of a node.
func New(replicas *replica.Host, known *catalog.Catalog, pool *peers.Pool, leaders *locator.Locator) *Transfers {
	return &Transfers{replicas: replicas, catalog: known, peers: pool, locator: leaders}
}

const (
	// yieldTimeout is how long a leader tries to transfer to one node.
	yieldTimeout = time.Second
	// retryTransfer is how long to wait before asking a leader again.
	retryTransfer = 200 * time.Millisecond
	// drainPause is how long to wait between checks whether everything proposed is
	// applied, here and on the next leader.
	drainPause = 2 * time.Millisecond
	// leastTenure is how long a new leader is left alone by balancing.
	leastTenure = 3 * time.Second
)

// Transfer makes a node the leader of a shard, or of all shards if shard is 0,
// and waits until this node sees the change. With placement, all shards are those that the node has.
// Balancing leaves them alone until their next election.
func (t *Transfers) Transfer(ctx context.Context, shard uint64, node string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	record := t.catalog.Node(node)
	if record == nil || !votes(record) { // it may have just registered or been promoted
		if _, err := t.catalog.LatestTable(ctx); err != nil {
			return err
		}
		record = t.catalog.Node(node)
	}
	if record == nil {
		return api.Reject(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", node)
	}
	if !votes(record) {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q does not vote in every shard, so it cannot lead", node)
	}
	if report := t.peers.Reports().Of(node).Status; report != nil && !api.Active(report) {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q has stepped aside (%s), so it cannot lead; see `conclave status`", node, api.ConditionOf(report))
	}
	shards := []uint64{shard}
	if shard == 0 {
		shards = slices.DeleteFunc(t.catalog.Shards(), func(id uint64) bool { return t.catalog.Voter(node, id) == nil })
	} else if err := t.locator.Check(ctx, shard); err != nil {
		return api.ErrNoShard
	}
	for _, id := range shards {
		own, local := t.replicas.Replica(id)
		if local && node == t.catalog.Identity().Name && own.Damage() != nil || peers.Quarantined(t.peers.Reports().Of(node).Status, id) {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "the replica of shard %d on node %q is quarantined or degraded, so it cannot lead", id, node)
		}
	}
	for _, id := range shards {
		to := t.catalog.Voter(node, id)
		if to == nil {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q has no voting replica of shard %d; see `conclave shard list`", node, id)
		}
		t.pin(ctx, id, node) // a slow node would hand the shard over before a later pin arrives
		if err := t.Move(ctx, id, to); err != nil {
			return fmt.Errorf("cannot transfer the leadership of shard %d to node %q: %w", id, node, err)
		}
		t.pin(ctx, id, node) // the election may have taken several terms
	}
	return nil
}

// pin exempts a shard that a node leads, or is about to lead, from balancing.
func (t *Transfers) pin(ctx context.Context, shard uint64, node string) {
	r, ok := t.replicas.Replica(shard)
	if p := t.peers.Get(node); p != nil {
		if _, err := p.Replicas().Pin(ctx, &peerv1.PinRequest{ShardId: shard}); err != nil {
			t.replicas.System().Log().Debug().Err(err).Str("peer", node).Msg("cannot pin the leader")
		}
	} else if ok {
		r.Pin()
	}
}

// Movable reports whether balancing may move the leadership of a replica that leads.
func Movable(r *replica.Replica) bool {
	led, pinned := r.Tenure()
	return !pinned && led >= leastTenure
}

// Balance asks the leader of a shard once to transfer its leadership to a node, if it is movable.
func (t *Transfers) Balance(ctx context.Context, shard uint64, node string) error {
	leader, to := t.locator.Leader(shard), t.catalog.Voter(node, shard)
	if to == nil || leader.Local != nil && !Movable(leader.Local) {
		return api.ErrUnavailable
	}
	return t.request(ctx, shard, leader, to, true)
}

// request asks a leader to transfer its leadership.
func (t *Transfers) request(ctx context.Context, shard uint64, leader locator.Leader, to *logv1.Node, balance bool) error {
	if leader.Local != nil {
		return t.Yield(ctx, leader.Local, to)
	}
	p := t.locator.Peer(leader.Node)
	if p == nil {
		return api.ErrNoLeader
	}
	defer t.locator.Ask(shard)
	return p.TransferLeader(ctx, shard, to.GetReplicaId(), balance)
}

// votes reports whether a node votes in all shards, and stays.
func votes(node *logv1.Node) bool {
	return node.GetStage() == logv1.Node_STAGE_UNSPECIFIED && !node.GetLearner()
}

// Move asks the shard's leader to transfer its leadership, until the target leads.
func (t *Transfers) Move(ctx context.Context, shard uint64, to *logv1.Node) error {
	for {
		leader, err := t.locator.WaitLeader(ctx, shard)
		if err != nil || leader.Node == to.GetName() {
			return err
		}
		if err := t.request(ctx, shard, leader, to, false); err != nil {
			t.replicas.System().Log().Debug().Err(err).Uint64("of", shard).Msg("cannot transfer leadership yet")
		}
		pause.Unless(ctx, leader.Moved, retryTransfer)
	}
}

// Yield makes another node lead a shard that this one leads. A replica that has not
// applied everything committed does not campaign, and Raft then blocks the shard for an
// election timeout. So Yield commits the log clock, then proposes nothing more, and waits
// until the other node has caught up.
func (t *Transfers) Yield(ctx context.Context, s *replica.Replica, to *logv1.Node) error {
	return t.YieldWithin(ctx, s, to, yieldTimeout)
}

// ErrNoResponse reports that a transfer has not begun, so that the shard has kept accepting writes.
var ErrNoResponse = errors.New("the next leader does not respond")

// reach checks that a node responds and has a replica of a shard.
func (t *Transfers) reach(ctx context.Context, to *logv1.Node, shard uint64, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := t.peers.Applied(ctx, to.GetName(), shard); err != nil {
		return fmt.Errorf("%w: %w", ErrNoResponse, err)
	}
	return nil
}

// YieldWithin is Yield with another timeout, which applies to the node's first response and then to the transfer.
func (t *Transfers) YieldWithin(ctx context.Context, s *replica.Replica, to *logv1.Node, timeout time.Duration) error {
	if err := t.reach(ctx, to, s.Shard(), timeout); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.Leader().CommitClock(ctx)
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
