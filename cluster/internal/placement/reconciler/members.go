package reconciler

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// stepTimeout limits one step. A request can get lost with a leader.
	stepTimeout = 3 * time.Second
	// catchUpTimeout is how long another replica may take to apply what the leader has applied.
	catchUpTimeout = 500 * time.Millisecond
)

// errPending means that a step waits for another node.
var errPending = errors.New("the replica is not ready yet")

// runLeaders changes the membership of the shards that this node leads, until ctx is done.
func (r *Reconciler) runLeaders(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	var active sync.Map // the replicas that have a goroutine
	for ctx.Err() == nil {
		changed := r.Catalog.Changed()
		for _, s := range r.Replicas.All()[1:] {
			if !r.unsettled(s) {
				continue
			}
			if _, running := active.LoadOrStore(s, true); !running {
				work.Go(func() {
					defer active.Delete(s)
					r.settle(ctx, s)
				})
			}
		}
		pause.Unless(ctx, changed, idlePause)
	}
}

// unsettled reports whether a replica leads a shard that has a joining or leaving replica.
func (r *Reconciler) unsettled(s *replica.Replica) bool {
	return s.Leads() && slices.ContainsFunc(r.Catalog.Table().Shard(s.Shard()).GetReplicas(), func(other *logv1.Replica) bool {
		return other.GetRole() != logv1.Replica_ROLE_VOTING
	})
}

func (r *Reconciler) joining(s *replica.Replica) bool {
	return slices.ContainsFunc(r.Catalog.Table().Shard(s.Shard()).GetReplicas(), func(other *logv1.Replica) bool {
		return other.GetRole() == logv1.Replica_ROLE_JOINING
	})
}

// settle takes steps while a shard is unsettled.
func (r *Reconciler) settle(ctx context.Context, s *replica.Replica) {
	mayCopy := false
	for wait := stepPause; ctx.Err() == nil && r.unsettled(s); {
		mayCopy = mayCopy || r.joining(s) && r.MayCopy(ctx, s.Shard())
		if err := r.step(ctx, s, mayCopy); err == nil {
			wait = stepPause
		} else {
			s.Log().Debug().Err(err).Msg("the Raft membership does not match the shard table yet")
			pause.For(ctx, wait)
			wait = min(wait+wait/2, idlePause)
		}
	}
}

// step takes one step toward the shard's row. It reads the membership before the row, and Raft rejects
// a change of any other membership, so a step is never based on a row that is older than a change
// which Raft has made.
func (r *Reconciler) step(ctx context.Context, s *replica.Replica, mayCopy bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	members, err := s.Members(ctx)
	if err != nil {
		return err
	}
	table, err := r.Catalog.LatestTable(ctx)
	if err != nil {
		return err
	}
	row := table.Shard(s.Shard())
	for _, other := range row.GetReplicas() {
		switch other.GetRole() {
		case logv1.Replica_ROLE_JOINING:
			if err = errPending; mayCopy {
				err = r.join(ctx, s, members, row, other)
			}
		case logv1.Replica_ROLE_LEAVING:
			err = r.leave(ctx, s, members, row, other)
		default:
			continue
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// join adds a replica without a vote once its node runs it, and gives it a vote once it has caught up.
// Only then does the row call it a voter, so no replica leaves for one that cannot vote.
func (r *Reconciler) join(ctx context.Context, s *replica.Replica, members replica.Members, row *logv1.Shard, joiner *logv1.Replica) error {
	if members.Votes(joiner.GetId()) {
		return r.change(ctx, row, logv1.ChangeShard_CHANGE_PROMOTE, joiner)
	}
	if !members.Has(joiner.GetId()) {
		if _, err := r.applied(ctx, s, joiner); err != nil {
			return err
		}
		return s.AddLearner(ctx, members, catalog.NodeOf(joiner))
	}
	if err := r.caughtUp(ctx, s, joiner); err != nil {
		return err
	}
	if peers.OverLimit(r.Peers.Reports().Of(joiner.GetNode()).Status) { // the shard has grown since the move was planned
		return errPending // the governor cancels it
	}
	return s.AddVoter(ctx, members, catalog.NodeOf(joiner))
}

// caughtUp waits until another node's replica has applied what this one has applied now.
func (r *Reconciler) caughtUp(ctx context.Context, s *replica.Replica, other *logv1.Replica) error {
	for last, deadline := s.State().Applied(), time.Now().Add(catchUpTimeout); ; {
		applied, err := r.applied(ctx, s, other)
		if err != nil || applied >= last {
			return err
		}
		if time.Now().After(deadline) || !pause.For(ctx, stepPause) {
			return errPending
		}
	}
}

// applied returns the applied index of another node's replica, or an error if the node does not run it.
func (r *Reconciler) applied(ctx context.Context, s *replica.Replica, of *logv1.Replica) (uint64, error) {
	_, status, err := r.Peers.Describe(ctx, of.GetNode())
	for _, theirs := range status.GetShards() {
		if theirs.GetShardId() == s.Shard() && theirs.GetReplicaId() == of.GetId() {
			return theirs.GetAppliedIndex(), nil
		}
	}
	return 0, cmp.Or(err, errPending)
}

// leave removes a replica from the membership, and then from the row. It removes even one that was
// never added, because that makes a late addition impossible.
func (r *Reconciler) leave(ctx context.Context, s *replica.Replica, members replica.Members, row *logv1.Shard, leaver *logv1.Replica) error {
	if members.Removed(leaver.GetId()) {
		return r.change(ctx, row, logv1.ChangeShard_CHANGE_FORGET, leaver)
	}
	if leaver.GetId() == s.ID() {
		return cmp.Or(r.Leadership.Resign(ctx, s), errPending) // the next leader continues
	}
	if err := r.Members.MayRemove(ctx, s, leaver.GetNode(), leaver.GetId(), false); err != nil {
		return err
	}
	// A former leader learns the outcomes of its last proposals from the log, which it stops
	// receiving now. One that is down or far behind has no callers that this could help.
	if members.Votes(leaver.GetId()) {
		if err := r.caughtUp(ctx, s, leaver); err != nil {
			s.Log().Debug().Err(err).Str("peer", leaver.GetNode()).Msg("removing a replica that has not caught up")
		}
	}
	return s.Remove(ctx, members, leaver.GetId())
}

// change advances a replica in its row.
func (r *Reconciler) change(ctx context.Context, row *logv1.Shard, change logv1.ChangeShard_Change, of *logv1.Replica) error {
	_, err := r.Router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_ChangeShard{ChangeShard: &logv1.ChangeShard{
		ShardId: row.GetId(), Version: row.GetVersion(), Change: change, ReplicaId: of.GetId(),
	}}})
	if err == nil {
		what := "left"
		if change == logv1.ChangeShard_CHANGE_PROMOTE {
			what = "joined"
		}
		r.Log.Info().Uint64("shard", row.GetId()).Str("peer", of.GetNode()).Str("reason", of.GetReason()).Msg("membership changed: the node " + what)
	}
	return err
}
