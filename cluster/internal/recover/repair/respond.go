package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/text/names"
)

const (
	// readGrace is how long read errors must last before their files are replaced, and readPause the longest
	// pause before such files are read again.
	readGrace = 15 * time.Second
	readPause = 2 * time.Second
	// incidentLasts is how long a replica must be intact before further damage is a new incident.
	incidentLasts = 2 * maxPause
)

var errReadsMayRecover = errors.New("the read errors may be temporary")

// incident is the damage of one shard on this node, across the restarts of its replica.
type incident struct {
	began, seen time.Time
	// retryAt is the earliest time at which the replica's own files are tried again, and wait the pause before it.
	retryAt time.Time
	wait    time.Duration
	// verifyAt is the earliest time at which all of them are read again.
	verifyAt time.Time
}

// pauseLimit returns the longest pause between two attempts to repair damage.
func (in *incident) pauseLimit(reason string) time.Duration {
	if datadir.Unreadable(reason) && time.Since(in.began) < time.Minute {
		return readPause
	}
	return maxPause
}

// due reports whether the files may be tried again now, and if so doubles the next pause.
func (in *incident) due(reason string) bool {
	if time.Now().Before(in.retryAt) {
		return false
	}
	in.wait = min(max(2*in.wait, minPause), in.pauseLimit(reason))
	in.retryAt = time.Now().Add(in.wait)
	return true
}

// verified limits the checks of the files, which are not throttled, to a fifth of the time.
func (in *incident) verified(began time.Time) { in.verifyAt = time.Now().Add(4 * time.Since(began)) }

// repairAll responds to the damage of this node's replicas, and deletes old damaged files, until ctx is done.
func (r *Repairer) repairAll(ctx context.Context) {
	incidents := make(map[uint64]*incident)
	for wait := minPause; ctx.Err() == nil; wait = min(2*wait, maxPause) {
		running := r.runningPeers()
		// No shard waits for its quorum while another is copied.
		for _, step := range []func(context.Context, *replica.Replica, *incident){r.retryFiles, r.respond} {
			for _, s := range r.Replicas.All() {
				damage := s.Damage()
				if damage == nil {
					r.notes.clear(subject{r.id.Name, s.Shard()})
					continue
				}
				if s.Quarantined() != nil && (!s.Closed() || s.Shard() == api.SystemShard) {
					wait = minPause
					continue
				}
				in := incidents[s.Shard()]
				if in == nil || time.Since(in.seen) > incidentLasts {
					in = &incident{began: time.Now()}
					incidents[s.Shard()] = in
				}
				step(ctx, s, in)
				in.seen, wait = time.Now(), min(wait, in.pauseLimit(damage.Reason))
			}
		}
		switch kept := r.prune(); {
		case len(r.damaged()) > 0:
			r.awaitChange(ctx, running, jitter(wait/2))
			continue
		case !kept:
			received(ctx, r.suspended)
		case pause.Unless(ctx, r.suspended, jitter(wait/2)):
			continue
		}
		wait = minPause / 2
	}
}

// runningPeers counts the running replicas that other nodes have of this node's damaged shards.
func (r *Repairer) runningPeers() (count int) {
	for _, s := range r.damaged() {
		count += len(r.Peers.Progress(s.Shard()))
	}
	return count
}

// awaitChange waits until a replica of this node or the result of runningPeers changes, for at most limit.
func (r *Repairer) awaitChange(ctx context.Context, running int, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for pause.Unless(ctx, r.suspended, minPause) && r.runningPeers() == running {
	}
}

// retryFiles uses a damaged replica's own files again: after read errors, and if its shard needs it.
func (r *Repairer) retryFiles(ctx context.Context, s *replica.Replica, in *incident) {
	damage := s.Quarantined()
	if damage == nil || damage.Diverged || !s.Closed() {
		return
	}
	verify := datadir.Unreadable(damage.Reason) && !time.Now().Before(in.verifyAt)
	needed := !r.survey(ctx, subject{r.id.Name, s.Shard()}).majority()
	if !needed && !verify || !in.due(damage.Reason) {
		return
	}
	if !needed {
		defer in.verified(time.Now())
	}
	s.Log().Warn().Bool("degraded", needed).Msg("opening the quarantined state again")
	if err := r.checkRestart(ctx, r.Replicas.Reopen(ctx, s, needed)); err != nil {
		s.Log().Warn().Err(err).Msg("cannot open the quarantined state again yet")
	}
}

// checkRestart returns the error of a replica's restart, and stops the node if that is necessary.
func (r *Repairer) checkRestart(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil && !errors.Is(err, replica.ErrLogUnreadable) {
		r.Fatal(err)
	}
	return err
}

// respond rebuilds a damaged replica, or reports why it does not.
func (r *Repairer) respond(ctx context.Context, s *replica.Replica, in *incident) {
	damage, own := s.Damage(), subject{r.id.Name, s.Shard()}
	if damage == nil {
		return
	}
	others := r.survey(ctx, own)
	early := datadir.Unreadable(damage.Reason) && time.Since(in.began) < readGrace
	if !early {
		r.yield(ctx, s, others)
	}
	withinLog := func(node string) bool { return others.applied[node]+1 >= s.FirstLogIndex() }
	var err error
	switch degraded := s.Degraded(); {
	case early:
		err = errReadsMayRecover
	case !r.hasPeers():
		err = errors.New("there is no other node: save the readable namespaces with `conclave snapshot save`, and restore them or a backup on a sound disk")
	case degraded != nil && !degraded.Reopened && slices.ContainsFunc(others.intact, withinLog) && !others.majority() && len(others.absent) > 0:
		// Nothing has needed the damaged data, so there is time to wait for a majority that can be compared.
		err = fmt.Errorf("the shard needs it for its quorum: start or replace %s", names.List(others.absent))
	default:
		err = r.rebuild(ctx, s, *damage, others)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	r.notes.set(own, "it cannot be rebuilt yet, because "+err.Error(), false)
	s.Log().Warn().Msgf("the replica cannot be rebuilt yet, because %v", err)
	r.verifyAgain(ctx, s, in)
	// Without placement, the leader of the system shard changes all memberships through its own replicas.
	if s.Quarantined() != nil && !early && len(others.intact) > 0 && !r.Catalog.Placed() {
		r.resign(ctx, r.Replicas.System())
	}
}

// verifyAgain checks the files of a degraded replica, unless they are known to be damaged.
func (r *Repairer) verifyAgain(ctx context.Context, s *replica.Replica, in *incident) {
	if d := s.Degraded(); d == nil || d.Verified && !datadir.Unreadable(d.Reason) || time.Now().Before(in.verifyAt) {
		return
	}
	defer in.verified(time.Now())
	if err := s.Verify(ctx, 0); err != nil {
		s.Log().Debug().Err(err).Msg("cannot verify the files again yet")
	}
}

// yield transfers the leadership of a degraded replica to an intact one, which can send snapshots.
func (r *Repairer) yield(ctx context.Context, s *replica.Replica, others census) {
	for _, node := range others.intact {
		to := r.Catalog.Voter(node, s.Shard())
		if s.Degraded() == nil || !s.Leads() || to == nil || others.applied[node]+1 < s.FirstLogIndex() {
			continue
		}
		if err := r.Leadership.Yield(ctx, s, to); err != nil {
			s.Log().Debug().Err(err).Msg("cannot transfer the leadership of a degraded replica yet")
		}
	}
}
