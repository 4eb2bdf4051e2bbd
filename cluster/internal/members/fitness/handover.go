package fitness

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// A handover takes about handoverCommits commits of the unwell node.
	handoverCommits                        = 8
	minHandoverTimeout, maxHandoverTimeout = time.Second, 5 * time.Second
	// A shard accepts no write during a handover, so one that failed is repeated only after
	// retryFactor times its timeout.
	retryFactor = 4
)

// handovers transfers the shards of a node that is unwell. It belongs to Monitor.Run.
type handovers struct {
	*Monitor
	work *sync.WaitGroup
	// running counts the handovers, with their pauses after a failure.
	running atomic.Int32
	// chosen has this node's cost at the time when an operator made it the leader of a shard.
	chosen map[uint64]time.Duration
}

// next begins the handovers that a verdict calls for.
func (h *handovers) next(ctx context.Context, v verdict) {
	var due []*replica.Replica
	chosen := make(map[uint64]time.Duration)
	for _, r := range h.opts.Replicas.All() {
		if !r.Leads() {
			continue
		}
		if _, pinned := r.Tenure(); pinned {
			// The operator's choice holds unless the node has become much slower since.
			if chosen[r.Shard()] = cmp.Or(h.chosen[r.Shard()], v.cost); v.condition.Slow() && !exceeds(v.cost, chosen[r.Shard()]) {
				continue
			}
		}
		due = append(due, r)
	}
	if h.chosen = chosen; v.condition == condition.Well || h.running.Load() > 0 {
		return
	}
	reports, planned, timeout := h.present(), make(map[string]int), minHandoverTimeout
	if v.condition != condition.Stale {
		timeout = min(timeout+handoverCommits*v.cost, maxHandoverTimeout)
	}
	for _, r := range due {
		if to := h.successor(r.Shard(), reports, planned); to != "" {
			planned[to]++
			h.running.Add(1)
			h.work.Go(func() {
				defer h.running.Add(-1)
				h.handOver(ctx, r, to, timeout)
			})
		}
	}
}

// successor returns the voter of a shard that is well and leads the fewest shards, so that balancing need not move
// the shard again. It returns "" if there is none, or if the shard's quorum needs this node anyway.
func (h *handovers) successor(shard uint64, reports map[string]*peerv1.StatusResponse, planned map[string]int) (name string) {
	working, quorum := h.working(shard, reports, h.Condition().Slow()) // a slow leader can keep its followers from confirming
	if len(working) < quorum {
		return ""
	}
	fewest := 0
	for _, status := range working {
		leads := planned[status.GetName()]
		for _, s := range status.GetShards() {
			if s.GetIsLeader() {
				leads++
			}
		}
		if peers.Condition(status) == condition.Well && h.opts.Catalog.Voter(status.GetName(), shard) != nil && (name == "" || leads < fewest) {
			name, fewest = status.GetName(), leads
		}
	}
	return name
}

// handOver transfers a shard: without interrupting a command if that is possible within the timeout.
func (h *handovers) handOver(ctx context.Context, r *replica.Replica, name string, timeout time.Duration) {
	to := h.opts.Catalog.Voter(name, r.Shard())
	if to == nil {
		return
	}
	err := h.opts.Leadership.YieldWithin(ctx, r, to, timeout)
	switch {
	case err == nil:
		r.Log().Info().Str("peer", name).Msg("transferred the leadership, because this node is unwell")
	case errors.Is(err, leadership.ErrNoResponse) && h.Condition() != condition.Stale:
		// The shard still serves, and an immediate transfer would stop it. A later step chooses again.
		r.Log().Debug().Err(err).Str("peer", name).Msg("cannot hand over yet")
	case ctx.Err() == nil:
		// A replica that cannot apply never finishes its commands, but Raft can still transfer.
		err = errors.Join(err, r.TransferLeadership(to.GetReplicaId()))
		r.Log().Warn().Err(err).Str("peer", name).Msg("this node is unwell, and cannot hand over in time; requested an immediate transfer")
		pause.For(ctx, retryFactor*timeout)
	}
}
