package queue

import (
	"math"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// endJobDelay makes a job ready after its delay or back-off.
func endJobDelay(tx core.Tx, queue string, jobID uint64, due core.Clock) {
	j, found := findJob(tx, queue, jobID)
	if !found || j.rec.State != logv1.JobState_JOB_STATE_DELAYED || core.Clock(j.rec.DueMs) != due || due > tx.Clock() {
		return
	}
	q := open(tx, queue)
	q.clearState(j)
	q.schedule(j, 0)
	q.close()
}

// KickJobs makes a dead or delayed job ready, or several dead ones. A dead job gets all
// its attempts back.
func KickJobs(tx core.Tx, cmd *logv1.KickJobs) (*logv1.KickJobsResult, *logv1.Refusal) {
	if cmd.GetJobId() == 0 {
		return kickMany(tx, cmd)
	}
	j, found := findJob(tx, cmd.GetQueue(), cmd.GetJobId())
	if !found {
		return nil, core.Refuse(logv1.Reason_REASON_JOB_NOT_FOUND, "queue %q has no job %d", cmd.GetQueue(), cmd.GetJobId())
	}
	if !kickable(j.rec.State) {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "job %d is %s, not dead or delayed", j.id, stateName(j.rec.State))
	}
	q := open(tx, cmd.GetQueue())
	q.kick(j)
	q.close()
	return &logv1.KickJobsResult{Kicked: 1}, nil
}

func kickMany(tx core.Tx, cmd *logv1.KickJobs) (*logv1.KickJobsResult, *logv1.Refusal) {
	if cmd.GetLimit() > maxJobsPerCall {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "a kick moves at most %d jobs, not %d", maxJobsPerCall, cmd.GetLimit())
	}
	q := open(tx, cmd.GetQueue())
	if q.rec.LastJobId == 0 && q.rec.Policy == nil && q.rec.Pause == nil {
		return nil, core.Refuse(logv1.Reason_REASON_QUEUE_NOT_FOUND, "there is no queue %q", cmd.GetQueue())
	}
	state := logv1.JobState_JOB_STATE_DEAD
	if q.rec.Dead == 0 && !core.Since(tx, core.Format7) {
		state = logv1.JobState_JOB_STATE_DELAYED
	}
	limit := int(cmd.GetLimit())
	if limit <= 0 {
		limit = maxJobsPerCall
	}
	ids := jobsInState(tx, q.name, state, 0, limit)
	for _, id := range ids {
		q.kick(mustJob(tx, q.name, id))
	}
	if len(ids) > 0 {
		q.close()
	}
	return &logv1.KickJobsResult{Kicked: int64(len(ids))}, nil
}

func kickable(state logv1.JobState) bool {
	return state == logv1.JobState_JOB_STATE_DEAD || state == logv1.JobState_JOB_STATE_DELAYED
}

// kick makes a dead, delayed or claimed job ready. The attempt of a claimed job does not count.
func (q *openQueue) kick(j *job) {
	if j.rec.State == logv1.JobState_JOB_STATE_CLAIMED {
		emitLostClaim(q.tx, q.name, j, "kicked", "")
		q.giveBack(j, "kicked by an administrator", 0)
		return
	}
	if j.rec.State == logv1.JobState_JOB_STATE_DEAD {
		j.rec.Attempt = 0
		if core.Since(q.tx, core.Format17) || q.tx.Get(dedupKey(q.tx, q.name, j.rec.DedupId)) == nil {
			q.takeDedup(j)
		}
	}
	q.clearState(j)
	q.schedule(j, 0)
}

// jobsInState returns up to limit jobs in a state other than ready, by ID. It reads the
// disk and may have to skip many jobs that have left the state, so only queries and
// administrators use it, not claims.
func jobsInState(r core.Reader, queue string, state logv1.JobState, afterID uint64, limit int) []uint64 {
	if afterID == math.MaxUint64 {
		return nil
	}
	return jobsBetween(r, queue, state, afterID+1, math.MaxUint64, limit)
}

// jobsBetween is jobsInState for the IDs in [from, to).
func jobsBetween(r core.Reader, queue string, state logv1.JobState, from, to uint64, limit int) (ids []uint64) {
	prefix := slices.Clip(statePrefix(r, queue, state))
	r.Scan(keys.U64(prefix, from), keys.U64(prefix, to), func(key, _ []byte) bool {
		ids = append(ids, core.ColumnU64(key[len(prefix):]))
		return len(ids) < limit
	})
	if state != logv1.JobState_JOB_STATE_CLAIMED {
		return ids
	}
	ids = append(ids, jobsInClaimSets(r, queue, from, to, limit)...)
	slices.Sort(ids)
	return ids[:min(len(ids), max(limit, 1))]
}

// stateName returns the name of a state for use in a sentence.
func stateName(state logv1.JobState) string {
	return strings.ToLower(strings.TrimPrefix(state.String(), "JOB_STATE_"))
}
