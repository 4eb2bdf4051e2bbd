package statemachine

import (
	"cmp"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/mvcc"
)

const (
	// timedFormat is the first command format that records when keys change.
	timedFormat = 14
	// timeStepMS is the precision of those times. Only the first change in each step stores a record.
	timeStepMS = 100
)

// timed reports whether the namespace records times. Once it does, so do batches that state no format.
func (t *tx) timed() bool { return t.format >= timedFormat || t.ns.keysChanged != 0 }

// recordTime notes the time of a command that has taken a revision, if it has changed keys. A range
// delete always ends a period, so that any time before it selects all earlier writes.
func (t *tx) recordTime(command *logv1.Command) {
	if !t.timed() || t.wall <= 0 { // offline recovery has no clock
		return
	}
	switch last := t.ns.keysChanged; {
	case t.restarted: // the earlier revision is not part of this history
	case t.number == 0 && command.GetImportKeys() == nil:
		return
	case last/timeStepMS != t.wall/timeStepMS || len(command.GetDeleteRange().GetRangeEnd()) > 0:
		t.kv.AddPeriod(mvcc.Period{Revision: t.ns.revision, Since: cmp.Or(last, t.wall), Until: t.wall})
	}
	t.ns.keysChanged = t.wall
}

// dropTimes removes the times before a revision. The caller then removes that history.
func (t *tx) dropTimes(before int64) {
	if t.timed() {
		t.kv.DropPeriods(before)
	}
}

// revisionAt returns a revision with no change of keys from a time on, and with all that were made at
// least timeStepMS earlier.
func (r *reader) revisionAt(ms int64) (int64, *logv1.Refusal) {
	if r.keysChanged == 0 {
		return 0, &logv1.Refusal{
			Reason: logv1.Reason_REASON_WRONG_STATE,
			Detail: "the namespace has no recorded times, which begin with its first write once an upgrade is finalized; " +
				"use a revision, and see `conclave upgrade status`",
		}
	}
	if r.keysChanged < ms {
		return r.revision, nil
	}
	// A later time than the period's last step is in a gap, as between a backup and its restore.
	if p, found := r.kv.PeriodBefore(ms, r.revision); found && ms <= p.Until+timeStepMS {
		return p.Revision, nil
	}
	return 0, &logv1.Refusal{
		Reason:   logv1.Reason_REASON_COMPACTED,
		Detail:   "the history has no record of " + time.UnixMilli(ms).UTC().Format(time.RFC3339Nano),
		Revision: max(r.kv.Compacted(), firstRevision),
	}
}
