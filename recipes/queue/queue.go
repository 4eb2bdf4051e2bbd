package queue

import (
	"hash/fnv"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Limits and defaults of queues. They apply to every caller, after the checks of the
// API.
const (
	maxQueueJobs    = 10_000_000
	maxQueueWaiters = 100_000
	// The most jobs in one claim, one kick or one page.
	maxJobsPerCall = 1000
	// The most bytes of bodies in one claim or page, unless a single job has more.
	maxBytesPerCall = 8 << 20
	// The number of attempts in a job's history.
	maxJobHistory = 16

	// A job with a shorter time limit is confirmed before it starts, so that its timeout counts.
	confirmWithinMS = 5_000

	defaultMaxAttempts = 10
	defaultBackoffMS   = 1_000
	defaultMaxBackoff  = 60_000
	defaultClaimMS     = 30_000
	defaultRetainMS    = 3_600_000
)

// openQueue is a queue while a command changes it. open reads its record, and close
// writes it back.
type openQueue struct {
	tx   core.Tx
	name string
	rec  storagev1.QueueRecord
	// unblocked reports whether the command may have made any number of jobs claimable.
	unblocked bool
	// postponed counts the suspects that the command has delayed.
	postponed int
	// several is set while a claim that may get more than one job is served.
	several bool
}

// open reads a queue's record. An unused queue is empty.
func open(tx core.Tx, name string) *openQueue {
	q := &openQueue{tx: tx, name: name}
	core.Load(tx, queueKey(tx, name), &q.rec)
	return q
}

// close ends a command's changes: it gives ready jobs to waiting workers in the same
// commit (promise R1), and writes the record.
func (q *openQueue) close() {
	q.armTimer(q.serve())
	core.Save(q.tx, queueKey(q.tx, q.name), &q.rec)
}

// resetStall records that the queue was not stalled before now.
func (q *openQueue) resetStall() {
	if core.Since(q.tx, core.Format14) {
		q.rec.StallFromMs = int64(q.tx.Clock())
	}
}

// Enqueue adds a job. The job is ready at once, after its delay, or when its turn in its
// group comes.
func Enqueue(tx core.Tx, cmd *logv1.Enqueue) (*logv1.EnqueueResult, *logv1.Refusal) {
	if cmd.GetMaxAttempts() < 0 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "max attempts %d is below zero", cmd.GetMaxAttempts())
	}
	q := open(tx, cmd.GetQueue())
	if duplicate := q.duplicate(cmd); duplicate != nil {
		return duplicate, nil
	}
	if cmd.GetEvict() > 0 {
		if refusal := evictFor(tx, cmd); refusal != nil {
			return nil, refusal
		}
		q = open(tx, cmd.GetQueue())
	}
	if q.jobs() >= maxQueueJobs && !q.evictOwn() {
		return nil, core.Refuse(logv1.Reason_REASON_QUEUE_FULL, "queue %q has %d jobs", cmd.GetQueue(), q.jobs())
	}

	if restores := core.LoadRecovery(tx); q.rec.LastJobId == 0 {
		q.rec.LastJobId, q.rec.Skipped = restores.GetLastJobId(), restores.GetSkipped()
	} else {
		q.skipIDs(restores)
	}
	q.keepOutcomes()
	q.rec.LastJobId++
	q.rec.EnqueuedTotal++
	j := newJob(tx, q.rec.LastJobId, cmd)
	if core.Since(tx, core.Format17) && j.rec.Headers[jobmeta.KeyHeader] == "" {
		j.rec.KeySuffix = keySuffix(tx, q.name)
	}
	body := cmd.GetBody()
	if body == nil {
		body = []byte{} // nil would mean no record
	}
	tx.Set(jobBodyKey(tx, q.name, j.id), body)
	q.takeDedup(j)
	q.schedule(j, core.Later(tx, cmd.GetDelayMs()))
	q.close()
	return &logv1.EnqueueResult{JobId: j.id}, nil
}

// duplicate returns the result of an Enqueue whose deduplication ID is in use, and otherwise nil.
func (q *openQueue) duplicate(cmd *logv1.Enqueue) *logv1.EnqueueResult {
	if cmd.GetDedupId() == "" {
		return nil
	}
	id, found := dedupJob(q.tx, q.name, cmd.GetDedupId())
	if !found {
		return nil
	}
	holder := mustJob(q.tx, q.name, id)
	frees := core.Since(q.tx, core.Format17) || q.rec.GetPolicy().GetFreeDedupOnDeath()
	itself := cmd.GetDedupByKey() && cmd.GetHeaders()[jobmeta.KeyHeader] == holder.key() // a kick would run both
	if frees && holder.rec.State == logv1.JobState_JOB_STATE_DEAD && !itself {
		return nil
	}
	if holder = q.absorbing(cmd, holder); holder == nil {
		return nil
	}
	result := &logv1.EnqueueResult{JobId: holder.id, Duplicate: true}
	if frees || core.Since(q.tx, core.Format15) {
		result.State = holder.rec.State
	}
	if core.Since(q.tx, core.Format17) {
		result.Key = holder.key()
	}
	return result
}

// keySuffix distinguishes a new job from those with its ID in other queues, namespaces and clusters.
func keySuffix(tx core.Tx, queue string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write(keys.I64(keys.I64(queueKey(tx, queue), tx.WallMS()), int64(tx.Clock()))) // it never fails
	return max(hash.Sum64(), 1)
}

// jobs returns the number of jobs in all states.
func (q *openQueue) jobs() int64 {
	return q.rec.Ready + q.rec.Delayed + q.rec.Claimed + q.rec.Dead + q.rec.Done + q.rec.Blocked
}

// newJob returns the job of an Enqueue, with defaults filled in.
func newJob(tx core.Tx, id uint64, cmd *logv1.Enqueue) *job {
	j := &job{id: id, rec: storagev1.JobRecord{
		Priority:     cmd.GetPriority(),
		Group:        cmd.GetGroup(),
		DedupId:      cmd.GetDedupId(),
		MaxAttempts:  cmd.GetMaxAttempts(),
		BackoffMs:    cmd.GetBackoffMs(),
		MaxBackoffMs: cmd.GetMaxBackoffMs(),
		RetainMs:     cmd.GetRetainMs(),
		AnyOrder:     cmd.GetAnyOrder() && cmd.GetGroup() != "",
		Lane:         cmd.GetLane(),
		Replayed:     cmd.GetReplayed(),
		TimeoutMs:    max(cmd.GetTimeoutMs(), 0),
		Headers:      cmd.GetHeaders(),
		EnqueuedMs:   tx.WallMS(),
		BodyBytes:    int64(len(cmd.GetBody())),
	}}
	if j.rec.MaxAttempts == 0 {
		j.rec.MaxAttempts = defaultMaxAttempts
	}
	if j.rec.BackoffMs == 0 {
		j.rec.BackoffMs = defaultBackoffMS
	}
	if j.rec.MaxBackoffMs == 0 {
		// The default must not shorten a longer first back-off.
		j.rec.MaxBackoffMs = max(defaultMaxBackoff, j.rec.BackoffMs)
	}
	return j
}

// dedupJob returns the unfinished or dead job that has a dedup ID.
func dedupJob(r core.Reader, queue, dedupID string) (uint64, bool) {
	id := jobAt(r, dedupKey(r, queue, dedupID))
	return id, id != 0
}
