package quota

import (
	"maps"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

// refreshedAtOnce is how many unchanged tenants of a shard are measured in one round after a flush or
// compaction. That only corrects their metrics, so it need not be fast.
const refreshedAtOnce = 16

// shard decides which tenants of a shard are measured. It belongs to Run.
type shard struct {
	tenants map[uint32]*Tenant
	// due has the tenants that the next round measures even if they do not change.
	due map[uint32]*Tenant
	// local is the replica that was measured, nil if the node has none.
	local *replica.Replica
	// stale has the tenants that are left to measure for the version files.
	stale []uint32
	files uint64
}

// setReplica makes all tenants due if the node's replica is another one than before.
func (s *shard) setReplica(local *replica.Replica) {
	if local != s.local {
		s.local = local
		maps.Copy(s.due, s.tenants)
	}
}

// takeDue returns the tenants to measure in this round. Its cost does not depend on the number of
// idle ones. state is nil without a replica.
func (s *shard) takeDue(state replica.State) map[uint32]*Tenant {
	if state != nil {
		for id := range state.TakeChanged() {
			s.markDue(id)
		}
		if files := state.FilesVersion(); files != s.files && len(s.stale) == 0 {
			s.files, s.stale = files, slices.Collect(maps.Keys(s.tenants))
		}
		n := min(len(s.stale), refreshedAtOnce)
		for _, id := range s.stale[:n] {
			s.markDue(id)
		}
		s.stale = s.stale[n:]
	}
	if len(s.due) == 0 {
		return nil
	}
	due := s.due
	s.due = make(map[uint32]*Tenant)
	return due
}

// markDue makes a namespace due if it is a tenant.
func (s *shard) markDue(id uint32) {
	if t := s.tenants[id]; t != nil {
		s.due[id] = t
	}
}
