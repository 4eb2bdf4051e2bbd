package repair

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
)

// closePause is the time between two checks whether Raft has closed a quarantined replica.
const closePause = 10 * time.Millisecond

var errMembersChanged = errors.New("the members have changed")

// rebuild replaces the state of a damaged replica. A degraded one that its shard needs runs until the copy is complete.
func (r *Repairer) rebuild(ctx context.Context, s *replica.Replica, damage datadir.Quarantine, others census) error {
	own := others.of
	if others.majority() && own.shard != api.SystemShard {
		s.Quarantine(damage)
	}
	if err := r.checkHistory(own); err != nil {
		return err
	}
	from, err := r.chooseSource(ctx, s, damage, others)
	if err != nil {
		return err
	}
	r.notes.set(own, "it is being rebuilt", true)
	if err := r.takeTurn(ctx, own); err != nil {
		return err
	}
	if own.shard == api.SystemShard {
		s.Quarantine(damage) // the node restarts, and Startup copies the state
		return nil
	}
	index, err := r.copyState(ctx, own.shard, from, !others.majority())
	if err != nil {
		return err
	}
	for s.Quarantine(damage); !s.Closed(); {
		if !pause.For(ctx, closePause) {
			return ctx.Err()
		}
	}
	minIndex, err := s.MinIndex(index) // the replica may have received a snapshot meanwhile
	if err := cmp.Or(err, checkCopy(index, minIndex)); err != nil {
		return err
	}
	if err := r.checkRestart(ctx, r.Replicas.Replace(ctx, s, index)); err != nil {
		return err
	}
	r.notes.clear(own)
	r.logRebuilt(own.shard, others.majority())
	return nil
}

// chooseSource returns the node to copy from, or none if the replica must begin with an empty state.
func (r *Repairer) chooseSource(ctx context.Context, s *replica.Replica, damage datadir.Quarantine, others census) (none api.Peer, _ error) {
	oldest := uint64(math.MaxUint64)
	for _, node := range others.intact {
		oldest = min(oldest, others.applied[node])
	}
	minIndex, err := s.MinIndex(oldest)
	if err != nil {
		return none, err
	}
	nodes, err := r.candidates(others, !damage.Diverged, minIndex)
	if err != nil {
		return none, err
	}
	// This precedes the comparison, for which the intact replicas would read their whole state at each attempt.
	from, err := r.anyOf(nodes)
	if err == nil && s.HasLog() {
		err = r.freeSpace(ctx, s.Shard(), from)
	}
	if err != nil {
		return none, err
	}
	if nodes, err = r.confirm(ctx, others, nodes); err != nil || !s.HasLog() {
		return none, err
	}
	return r.anyOf(nodes)
}

func (r *Repairer) anyOf(nodes []string) (api.Peer, error) {
	p := r.Peers.Get(nodes[rand.N(len(nodes))])
	if p == nil {
		return api.Peer{}, errMembersChanged
	}
	return api.Peer{Name: p.Name(), URL: p.URL()}, nil
}
