package queue

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// restore makes job IDs continue above those that the former cluster may have issued,
// also in queues that the backup does not have.
func restore(tx core.Tx, cmd *logv1.Refound) {
	recovery := core.LoadRecovery(tx)
	recovery.LastJobId = core.Raised(cmd, recovery.GetLastJobId())
	if core.Since(tx, core.Format16) { // there may be millions of queues, so each one follows in skipIDs
		recovery.Skipped, recovery.JobFloor = recovery.Skipped+uint64(cmd.GetSkip()), core.Raised(cmd, recovery.JobFloor)
	} else {
		skipEachQueue(tx, cmd)
	}
	core.Save(tx, core.RecoveryKey(tx), recovery)
}

// skipIDs applies the restores since the queue's last job to its IDs.
func (q *openQueue) skipIDs(restores *storagev1.RefoundRecord) {
	last := q.rec.LastJobId
	if next := max(restores.JobFloor, last+restores.Skipped-q.rec.Skipped); last != 0 && next > last {
		skipTo(&q.rec, next)
		q.rec.Skipped = restores.Skipped
	}
}

// skipTo makes a queue's IDs continue above last.
func skipTo(rec *storagev1.QueueRecord, last uint64) {
	rec.LastJobId = last
	if rec.KnownFrom != 0 { // the skipped IDs must not look like done jobs
		rec.KnownFrom = last + 1
	}
}

// lingerClaim makes a claim last as long as its session lingers. Its worker may have extended it after the backup.
func lingerClaim(tx core.Tx, p core.OwnedItem, leaseID int64, until core.Clock) {
	if j, found := findJob(tx, p.Name, p.Job); found && j.rec.LeaseId == leaseID && core.Clock(j.rec.DueMs) <= until {
		j.claimUntil(tx, p.Name, until+1)
	}
}
