package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// budgetPause is the time between two checks of the log budget.
	budgetPause = 250 * time.Millisecond
	// exemptPause replaces it while the node has too few replicas for the budget to apply.
	exemptPause = 2 * time.Second
	// budgetCutTimeout is how long the other logs wait for one that cannot be compacted now.
	budgetCutTimeout = 5 * time.Second
	// budgetSteps is the number of parts of the budget in which the size of a log is recorded.
	budgetSteps = 1024
)

// LogBudget limits the applied Raft log entries of all replicas together. The zero value is no limit.
type LogBudget struct {
	Bytes int64
	// ExemptReplicas is the number of replicas up to which only the limits of each shard apply.
	ExemptReplicas int
}

// logCut is a possible compaction of a replica's log.
type logCut struct {
	replica *Replica
	// to is the last entry that it removes, and frees the size of the removed entries.
	to    uint64
	frees int64
}

// keepLogBudget compacts logs while they exceed the node's budget, until ctx is done.
func (h *Host) keepLogBudget(ctx context.Context) {
	budget := h.opts.LogBudget
	for next := budgetPause; budget.Bytes > 0 && pause.For(ctx, next); {
		next = exemptPause
		if all := h.All(); len(all) > budget.ExemptReplicas {
			next = budgetPause
			cutLongestLogs(ctx, all, budget.Bytes)
		}
	}
}

// cutLongestLogs compacts logs, the longest first, until all fit in the budget. Each retains half of
// an equal share, for a node that restarts.
func cutLongestLogs(ctx context.Context, all []*Replica, budget int64) {
	var cuts []logCut
	excess, step, keep := -budget, budget/budgetSteps, budget/int64(2*len(all))
	for _, r := range all {
		if !r.mayCutLog() {
			continue
		}
		r.includeInherited(ctx, step)
		excess += r.keeper.measure(r.FirstLogIndex(), r.appliedSize(), step)
		cuts = append(cuts, logCut{replica: r})
	}
	if excess <= 0 {
		return
	}
	for i := range cuts {
		cut, r := &cuts[i], cuts[i].replica
		cut.to, cut.frees = r.keeper.shorten(r.FirstLogIndex(), r.appliedSize(), keep, r.machine.SnapshotBytes(), r.host.opts.Progress(r.shard))
	}
	slices.SortFunc(cuts, func(a, b logCut) int { return cmp.Compare(b.frees, a.frees) })
	for _, cut := range cuts {
		// Each compaction flushes the state, so it must free enough.
		if excess > 0 && cut.frees >= keep/2 && cut.apply(ctx) {
			excess -= cut.frees
		}
	}
}

func (r *Replica) mayCutLog() bool {
	return r.machine.isOpen() && !r.Closed() && r.Quarantined() == nil && !r.retainsLog()
}

// includeInherited tells the keeper the sizes of the entries that earlier processes applied, if any are left.
func (r *Replica) includeInherited(ctx context.Context, step int64) {
	if r.FirstLogIndex() <= r.machine.openIndex+1 {
		r.measureInherited.Do(func() { r.keeper.prepend(r.inheritedSizes(ctx, step)) })
	}
}

// apply compacts the log, and reports whether that succeeded. cutLog logs a failure.
func (c logCut) apply(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, budgetCutTimeout)
	defer cancel()
	index, err := c.replica.cutLog(ctx, dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: c.to})
	return err == nil && index > c.to
}

// inheritedSizes reads the entries that earlier processes applied, which logged does not count. The
// sizes are about step bytes apart, and end at 0.
func (r *Replica) inheritedSizes(ctx context.Context, step int64) []logSize {
	last := logSize{index: r.FirstLogIndex() - 1}
	sizes := []logSize{last}
	for last.index < r.machine.openIndex && ctx.Err() == nil {
		entries, err := r.machine.raftLog.Entries(last.index+1, r.machine.openIndex+1, uint64(step))
		if err != nil || len(entries) == 0 {
			break // they were compacted meanwhile
		}
		for i := range entries {
			last = logSize{index: entries[i].Index, bytes: last.bytes + int64(len(entries[i].Cmd))}
		}
		sizes = append(sizes, last)
	}
	for i := range sizes {
		sizes[i].bytes -= last.bytes
	}
	return sizes
}
