package repair

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

// resignTimeout is how long a quarantined leader may take to transfer its leadership.
const resignTimeout = time.Second

// isolate stops the replicas that are quarantined, until ctx is done.
func (r *Repairer) isolate(ctx context.Context) {
	for received(ctx, r.Replicas.HealthChanged()) {
		for _, s := range r.quarantined() {
			s.Leader().Stop()
		}
		if err := r.Check(); err != nil {
			r.Fatal(err)
			return
		}
		r.announce(ctx)
		for _, s := range r.quarantined() {
			r.resign(ctx, s)
			if err := r.Replicas.Suspend(s); err != nil {
				r.Fatal(err)
				return
			}
		}
		signal(r.suspended)
	}
}

func (r *Repairer) resign(ctx context.Context, s *replica.Replica) {
	if !s.Leads() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	if err := r.Leadership.Resign(ctx, s); err != nil {
		s.Log().Debug().Err(err).Msg("cannot transfer leadership after a quarantine")
	}
}

// announce makes the other components look at the replicas again.
func (r *Repairer) announce(ctx context.Context) {
	if err := r.Catalog.Load(ctx); err != nil && ctx.Err() == nil {
		r.Log.Warn().Err(err).Msg("cannot read the shard table")
	}
}

// Check returns an error if this node cannot run with its quarantined replicas.
func (r *Repairer) Check() error {
	for _, s := range r.quarantined() {
		if reason := s.Quarantined().Reason; !r.hasPeers() && !datadir.Unreadable(reason) {
			return fmt.Errorf("%w; if the state still opens, the next start serves its intact data",
				r.noPeers(r.id.Name, fmt.Sprintf("the state of shard %d is damaged: %s", s.Shard(), reason)))
		}
	}
	return r.Replicas.SystemDamage()
}
