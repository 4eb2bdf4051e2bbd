package repair

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/internal/pause"
)

// resignTimeout is how long a quarantined leader may take to transfer its leadership.
const resignTimeout = time.Second

var errMembersChanged = errors.New("the members have changed")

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
			signal(r.suspended)
		}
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
	if damaged := r.quarantined(); len(damaged) > 0 && !r.hasPeers() {
		s := damaged[0]
		return fmt.Errorf("%w; to try the intact part of the state, delete %s and start with --corrupt-check-time 0",
			noPeers(r.id.Name, fmt.Sprintf("the state of shard %d is damaged: %s", s.Shard(), s.Quarantined().Reason)),
			r.Dir.QuarantinePath(datadir.Replica{Shard: s.Shard(), ID: s.ID()}))
	}
	return r.Replicas.SystemDamage()
}

// rebuildAll rebuilds the suspended replicas one at a time, and deletes old damaged files, until ctx is done.
func (r *Repairer) rebuildAll(ctx context.Context) {
	for wait := minPause; ctx.Err() == nil; wait = min(2*wait, maxPause) {
		for _, s := range r.quarantined() {
			if !s.Closed() || s.Shard() == api.SystemShard {
				continue
			}
			own := subject{r.id.Name, s.Shard()}
			if err := r.rebuild(ctx, s, own); err == nil {
				r.notes.clear(own)
			} else if ctx.Err() == nil {
				r.notes.set(own, "it cannot be rebuilt yet, because "+err.Error(), false)
				s.Log().Warn().Msgf("the replica cannot be rebuilt yet, because %v", err)
				if !r.Catalog.Placed() { // the leader of the system shard changes all memberships through its own replicas
					r.resign(ctx, r.Replicas.System())
				}
			}
		}
		if kept := r.prune(); !kept && len(r.quarantined()) == 0 {
			received(ctx, r.suspended)
		} else if pause.Unless(ctx, r.suspended, jitter(wait/2)) {
			continue
		}
		wait = minPause / 2
	}
}

func (r *Repairer) rebuild(ctx context.Context, s *replica.Replica, own subject) error {
	if err := r.checkHistory(own); err != nil {
		return err
	}
	if err := r.checkRoom(ctx, s); err != nil {
		return err
	}
	sources, err := r.sources(ctx, own.shard, own.node)
	if err != nil {
		return err
	}
	r.notes.set(own, "it is being rebuilt", true)
	if err := r.takeTurn(ctx, own); err != nil {
		return err
	}
	var from api.Peer
	if s.HasLog() {
		p := r.Peers.Get(sources[rand.N(len(sources))])
		if p == nil {
			return errMembersChanged
		}
		from = api.Peer{Name: p.Name(), URL: p.URL()}
	}
	index, err := r.copyState(ctx, own.shard, from)
	if err != nil {
		return err
	}
	if err := r.Replicas.Replace(ctx, s, index); err != nil {
		if ctx.Err() == nil {
			r.Fatal(err)
		}
		return err
	}
	r.logRebuilt(own.shard)
	return nil
}

// checkRoom returns an error if the copy of a state cannot fit. It precedes the comparison, for which the
// intact replicas would read their whole state at each attempt.
func (r *Repairer) checkRoom(ctx context.Context, s *replica.Replica) error {
	running, err := r.quorum(ctx, s.Shard(), r.id.Name)
	if err != nil || !s.HasLog() {
		return err
	}
	p := r.Peers.Get(running[rand.N(len(running))])
	if p == nil {
		return errMembersChanged
	}
	return r.makeRoom(ctx, s.Shard(), api.Peer{Name: p.Name(), URL: p.URL()})
}
