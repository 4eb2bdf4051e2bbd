package replica

import "github.com/conclavehq/conclave/internal/stats"

// Committed returns the index of the last entry that the replica knows to be committed.
func (r *Replica) Committed() uint64 { return max(r.state.Applied(), r.committed.Load()) }

// Operations returns the counts of the replica's operations on keys, or nil if its machine has none.
func (r *Replica) Operations() *stats.Operations {
	if counting, ok := r.state.(interface{ Operations() *stats.Operations }); ok {
		return counting.Operations()
	}
	return nil
}

// Applies returns how long the replicas took to apply and store each batch of entries.
func (h *Host) Applies() *stats.Durations { return &h.applies }
