package kv

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

const (
	// sweepChanges is how many changes one command removes from the history.
	sweepChanges = 2000
	// sweepDue is the due time of the sweep's timer. It is always in the past and always the same,
	// so a namespace has at most one such timer, and one ExpireTimers takes at most one step.
	sweepDue core.Clock = 0
)

// Compact makes the history before a revision unreadable. It takes no revision itself. From
// format 9, it removes only the first part of that history, and a timer removes the rest in steps.
func Compact(tx core.Tx, cmd *logv1.Compact) (*logv1.CompactResult, *logv1.Refusal) {
	revision := core.Revision(cmd.GetRevision())
	if compacted := tx.Compacted(); revision <= compacted {
		refusal := core.Refuse(logv1.Reason_REASON_COMPACTED,
			"revision %d is compacted already; the last compaction was to %d", revision, compacted)
		refusal.Revision = int64(compacted)
		return nil, refusal
	}
	if refusal := CheckRevision(tx, cmd.GetRevision()); refusal != nil {
		return nil, refusal
	}
	if !core.Since(tx, core.Format9) {
		return &logv1.CompactResult{RemovedVersions: tx.CompactTo(revision)}, nil
	}
	removed, more := tx.BeginCompaction(revision, sweepChanges)
	if more {
		core.SetTimer(tx, sweepDue, timerSweep, nil)
	}
	return &logv1.CompactResult{RemovedVersions: removed}, nil
}

// sweep takes the next step of a compaction. Only format 9 arms its timer.
func sweep(tx core.Tx, _ core.DueTimer) (work int) {
	if tx.Sweep(sweepChanges) {
		core.SetTimer(tx, sweepDue, timerSweep, nil)
	}
	return 1
}

// compacting reports whether a compaction has steps left.
func compacting(r core.Reader) bool { return r.Get(SweepTimerKey(r.Namespace())) != nil }

// SweepTimerKey returns the key of the timer that exists while a compaction has steps left.
func SweepTimerKey(ns keys.Namespace) []byte {
	return core.TimerKeyIn(ns, keys.Timer, sweepDue, timerSweep, nil)
}

// GetHead reports whether a compaction is in progress. Every answer has the revision.
func GetHead(r core.Reader, _ *queryv1.GetHead) (*queryv1.GetHeadResult, *logv1.Refusal) {
	return &queryv1.GetHeadResult{Compacting: compacting(r)}, nil
}
