package recipes

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/queue"
	"github.com/conclavehq/conclave/recipes/system"
)

// Rebuild rebuilds the derived tables of a namespace, such as the timers of its leases. A
// replica calls it for each namespace when it opens or recovers.
func Rebuild(tx core.Tx) {
	system.RebuildNamespaceCounts(tx)
	core.RebuildLeaseTimers(tx)
}

// Refound takes a namespace into a new cluster that begins with this state. What the former
// cluster issued after the backup is unknown, so all numbers continue far above: revisions, which are
// tokens (promise R2), and the IDs of jobs, nodes, namespaces and users. The next revisions of the
// history are unknown, too: it ends, or has a gap.
func Refound(tx core.Tx, cmd *logv1.Refound) (*logv1.RefoundResult, *logv1.Refusal) {
	revision := int64(tx.Revision())
	next := int64(core.Raised(cmd, uint64(revision)))
	if cmd.GetSkip() <= 0 || cmd.GetFloor() < 0 || next > core.MaxRevision {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "revisions cannot go on %d above %d", next-revision, revision)
	}
	if len(cmd.GetNodes()) > 0 { // the system's namespace
		for _, recipe := range Catalog.All {
			if recipe.RestoreSystem != nil {
				recipe.RestoreSystem(tx, cmd)
			}
		}
		return &logv1.RefoundResult{}, nil
	}
	begin := tx.Restart
	if cmd.GetKeepHistory() {
		begin = tx.Skip
	}
	begin(core.Revision(next))
	for _, recipe := range Catalog.All {
		if recipe.Restore != nil {
			recipe.Restore(tx, cmd)
		}
	}
	if cmd.GetFloor() != 0 {
		core.RaiseIDs(tx, cmd.GetFloor())
	}
	return &logv1.RefoundResult{Ended: lease.Restore(tx, cmd)}, nil
}

// Begin raises the job IDs of a namespace to its first revision, and returns the revision above which
// a command writes. The result is 0 for an import, which keeps the revisions of its source.
func Begin(tx core.Tx, cmd *logv1.Command) core.Revision {
	first := cmd.GetFirstRevision()
	if first == 0 || cmd.GetImportKeys() != nil {
		return 0
	}
	// The revision does not show whether this was done: a failed restore keeps it, but removes all records.
	frequent := cmd.GetPut() != nil || cmd.GetRenewLease() != nil // and creates no job
	if !frequent && core.LoadRecovery(tx).GetLastJobId() < uint64(first) {
		queue.Recipe.Restore(tx, &logv1.Refound{Floor: first})
	}
	return core.Revision(first)
}
