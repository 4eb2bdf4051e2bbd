package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// sweepChanges is how many changes one command removes from the history.
	sweepChanges = 2000
	// sweepDue is the due time of the sweep's timer. It is always in the past and always the same,
	// so a namespace has at most one such timer, and one ExpireTimers takes at most one step.
	sweepDue Clock = 0
)

// Compact makes the history before a revision unreadable. It takes no revision itself. From
// format 9, it removes only the first part of that history, and a timer removes the rest in steps.
func Compact(tx Tx, cmd *logv1.Compact) (*logv1.CompactResult, *logv1.Refusal) {
	revision := Revision(cmd.GetRevision())
	if compacted := tx.Compacted(); revision <= compacted {
		refusal := refuse(logv1.Reason_REASON_COMPACTED,
			"revision %d is compacted already; the last compaction was to %d", revision, compacted)
		refusal.Revision = int64(compacted)
		return nil, refusal
	}
	if refusal := checkRevision(tx, cmd.GetRevision()); refusal != nil {
		return nil, refusal
	}
	if !since(tx, format9) {
		return &logv1.CompactResult{RemovedVersions: tx.CompactTo(revision)}, nil
	}
	removed, more := tx.BeginCompaction(revision, sweepChanges)
	if more {
		setTimer(tx, sweepDue, timerSweep, nil)
	}
	return &logv1.CompactResult{RemovedVersions: removed}, nil
}

// sweep takes the next step of a compaction. Only format 9 arms its timer.
func sweep(tx Tx) {
	if tx.Sweep(sweepChanges) {
		setTimer(tx, sweepDue, timerSweep, nil)
	}
}

// compacting reports whether a compaction has steps left.
func compacting(r Reader) bool { return r.Get(SweepTimerKey(r.Namespace())) != nil }

// SweepTimerKey returns the key of the timer that exists while a compaction has steps left.
func SweepTimerKey(ns keys.Namespace) []byte {
	return timerKeyIn(ns, keys.Timer, sweepDue, timerSweep, nil)
}
