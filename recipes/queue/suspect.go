package queue

import (
	"bytes"
	"slices"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A job that crashes its worker ends the attempts of all jobs in that process, and they would meet again.
// So a job that has lost its worker twice in a row, or once before its last attempt, is a suspect, and a
// process starts no other suspect during a suspect's first 30 s (guarantee Q24). Without that bound, a suspect that
// runs for hours, or waits for another suspect, would starve it. The table JobSuspect has the last suspect of each process.

const (
	// suspected is added to the reason of an attempt that a suspect has lost. It is stored.
	suspected = "this job may crash its workers: it lost a worker before, and no other such job was running there"
	// suspectedAmongOthers replaces it from format 17, in which earlier suspects may still be running.
	suspectedAmongOthers = "this job may crash its workers: it lost a worker before, and was the last such job to start there"

	// isolationMS is how long a suspect excludes others.
	isolationMS = 30_000

	// A suspect that no worker can take is delayed by at least postponeMS. Delays differ by up to
	// postponeSpreadMS, so that short jobs follow each other closely.
	postponeMS, postponeSpreadMS = 500, 1000
	// suspectWaiters is how many waiting workers are examined for a suspect.
	suspectWaiters = 100
)

// suspect reports whether the job's next attempt must be isolated from other suspects.
func (q *openQueue) suspect(j *job) bool {
	return core.Since(q.tx, core.Format16) && j.keepsLosingWorkers()
}

func (j *job) keepsLosingWorkers() bool {
	losses := 0
	for _, attempt := range slices.Backward(j.rec.History) {
		if lostWorker(attempt.Outcome, attempt.Reason) {
			losses++
		} else if attempt.Outcome != attemptReturned {
			break
		}
	}
	return losses >= 2 || losses == 1 && j.rec.Attempt+1 >= j.rec.MaxAttempts
}

// lostWorker reports whether an attempt ended because its worker had stopped responding.
func lostWorker(outcome, reason string) bool {
	return outcome == attemptExpired || outcome == attemptLost && reason != core.CauseClosed
}

// suspectKey identifies the process of a worker, or its session if the owner metadata does not name one.
// Containers can have the same host name and PID, so from format 17 the label counts too.
func suspectKey(r core.Reader, leaseID int64, worker *logv1.Card, labeled bool) []byte {
	if worker.GetHost() != "" && worker.GetPid() != 0 {
		leaseID = 0
	}
	key := keys.I64(keys.Prefix(r.Namespace(), keys.JobSuspect), leaseID)
	key = append(keys.I64(key, worker.GetPid()), worker.GetHost()...)
	if process := worker.GetLabels()[jobmeta.ProcessLabel]; labeled && process != "" {
		key = append(append(key, 0), process...)
	}
	return key
}

// suspectKey returns the key of a claimed job's process, in the format of its claim.
func (j *job) suspectKey(r core.Reader) []byte {
	return suspectKey(r, j.rec.LeaseId, j.rec.Worker, j.rec.IsolatedUntilMs != 0)
}

// runsSuspect reports whether a suspect of any queue excludes others from a worker's process.
func runsSuspect(tx core.Tx, worker *storagev1.QueueWaiterRecord) bool {
	columns := tx.Get(suspectKey(tx, worker.GetLeaseId(), worker.GetCard(), core.Since(tx, core.Format17)))
	if columns == nil || !core.Since(tx, core.Format17) {
		return columns != nil
	}
	queue, id := readJobColumns(columns)
	return core.Clock(mustJob(tx, queue, id).rec.IsolatedUntilMs) > tx.Clock()
}

// isolate makes a job that is being granted the suspect of its process.
func (q *openQueue) isolate(j *job) {
	if core.Since(q.tx, core.Format17) {
		j.rec.IsolatedUntilMs = int64(core.Later(q.tx, isolationMS))
	}
	q.tx.Set(j.suspectKey(q.tx), jobColumns(q.name, j.id))
}

// isolated reports whether a claimed job is the suspect of its process.
func (q *openQueue) isolated(j *job) bool {
	return len(j.rec.History) > 0 && bytes.Equal(q.tx.Get(j.suspectKey(q.tx)), jobColumns(q.name, j.id))
}

// suspicion returns what is added to the reason of an attempt that the suspect of a process has lost.
func (j *job) suspicion() string {
	if j.rec.IsolatedUntilMs != 0 {
		return suspectedAmongOthers
	}
	return suspected
}

// excluded reports whether a ready job must not go to a worker. To bound the work of a command, no job
// is excluded once the command has postponed as many jobs as one claim can take.
func (q *openQueue) excluded(j *job, worker *storagev1.QueueWaiterRecord) bool {
	return q.postponed < maxJobsPerCall && q.suspect(j) && runsSuspect(q.tx, worker)
}

// postpone delays a ready suspect, so that the jobs behind it can be claimed.
func (q *openQueue) postpone(j *job) {
	q.postponed++
	q.clearState(j)
	q.schedule(j, core.Later(q.tx, postponeMS+int64(j.id*61%postponeSpreadMS)))
}

// otherWaiter returns a waiting worker that can take a suspect, or nil.
func (q *openQueue) otherWaiter() (found *core.Queued[*storagev1.QueueWaiterRecord]) {
	examined := 0
	claimWaiters.Scan(q.tx, q.name, func(p *core.Queued[*storagev1.QueueWaiterRecord]) bool {
		if core.LeaseAlive(q.tx, p.Waiter.GetLeaseId()) && !runsSuspect(q.tx, p.Waiter) {
			found = p
		}
		examined++
		return found == nil && examined < suspectWaiters
	})
	return found
}
