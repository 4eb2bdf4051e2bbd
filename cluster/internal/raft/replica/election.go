package replica

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"
)

// LogEnd identifies the last entry of a Raft log.
type LogEnd struct{ Term, Index uint64 }

// LogEnd returns the end of this replica's log. It fails for a replica that is still starting, which
// Host.All already lists.
func (r *Replica) LogEnd() (LogEnd, error) {
	if !r.machine.isOpen() || r.Quarantined() != nil {
		return LogEnd{}, fmt.Errorf("the log of shard %d is not open", r.shard)
	}
	return withHost(r.host.raft, func(*dragonboat.NodeHost) (LogEnd, error) { // which keeps the log open
		_, last := r.machine.raftLog.GetRange()
		term, err := r.machine.raftLog.Term(last)
		if err != nil {
			return LogEnd{}, fmt.Errorf("cannot read entry %d of shard %d: %w", last, r.shard, err)
		}
		return LogEnd{Term: term, Index: last}, nil
	})
}

// Voters returns the IDs of the voting replicas, as far as this replica has applied the log.
func (r *Replica) Voters() []uint64 {
	replicas, _ := r.voters()
	return slices.Collect(maps.Keys(replicas))
}

// LeaderLost returns when this replica last went from knowing a leader to knowing none, or the zero time.
func (r *Replica) LeaderLost() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.lost
}

// Succeed makes this replica campaign at once, as if a leader had handed over to it. That skips the
// pre-vote. It has no effect unless the replica is a follower in the term, or in an earlier term, and has
// applied all entries that it knows to be committed.
func (r *Replica) Succeed(leader, term uint64) { r.host.opts.Mux.Succeed(r.shard, r.id, leader, term) }
