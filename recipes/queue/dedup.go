package queue

import (
	"hash/fnv"
	"slices"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A kick, a replay or a copy can give several unfinished jobs one deduplication ID. The ID selects the last job that
// took it. The other jobs are its sharers, whose keys begin with the key of the ID, and one of them is
// selected next. So the ID is in use until all have ended (guarantee Q5).

// sharedMark follows the job in the record of an ID that may have sharers. Other IDs need no scan.
const sharedMark = 1

// takeDedup makes a new or dead job the one that its deduplication ID selects.
func (q *openQueue) takeDedup(j *job) {
	if j.rec.DedupId == "" {
		return
	}
	key, value := dedupKey(q.tx, q.name, j.rec.DedupId), keys.U64(nil, j.id)
	if id := jobAt(q.tx, key); id != 0 && id != j.id && core.Since(q.tx, core.Format17) {
		if holder := mustJob(q.tx, q.name, id); holder.rec.State != logv1.JobState_JOB_STATE_DEAD {
			q.tx.Set(q.sharerKey(holder), keys.U64(nil, id))
			value = append(value, sharedMark)
		}
	}
	q.tx.Set(key, value)
}

// passDedup leaves the deduplication ID of a job that has ended to the other unfinished jobs that have it.
func (q *openQueue) passDedup(j *job) {
	if j.rec.DedupId == "" {
		return
	}
	key := dedupKey(q.tx, q.name, j.rec.DedupId)
	value := q.tx.Get(key)
	if len(value) <= 8 {
		return
	}
	if core.ColumnU64(value) != j.id {
		if own := q.sharerKey(j); q.tx.Get(own) != nil {
			q.tx.Delete(own)
		}
	} else if next := q.firstSharer(key); next != nil {
		q.tx.Delete(q.sharerKey(next))
		q.tx.Set(key, append(keys.U64(nil, next.id), sharedMark))
	}
}

// absorbing returns the job of which an Enqueue is a duplicate, or nil. holder is the job that its ID selects.
// A handler may skip a replayed job by its key, so a replayed job cannot stand for a new job.
func (q *openQueue) absorbing(cmd *logv1.Enqueue, holder *job) *job {
	switch key := cmd.GetHeaders()[jobmeta.KeyHeader]; {
	case !cmd.GetDedupByKey() && !holder.rec.Replayed, key == holder.key():
		return holder
	case cmd.GetDedupByKey():
		return q.sharerWithKey(cmd.GetDedupId(), key)
	}
	if j := q.firstSharer(dedupKey(q.tx, q.name, cmd.GetDedupId())); j != nil && !j.rec.Replayed {
		return j
	}
	return nil
}

// cancelTwin follows the cancellation of a job by its deduplication ID. A replayed job and a new job that it
// has not absorbed are one job to their producer, so the other is canceled too.
func (q *openQueue) cancelTwin(canceled *job, reason string) {
	if id, found := dedupJob(q.tx, q.name, canceled.rec.DedupId); found && core.Since(q.tx, core.Format17) {
		if twin := mustJob(q.tx, q.name, id); canceled.rec.Replayed || twin.rec.Replayed {
			q.cancel(twin, reason)
		}
	}
}

// sharerWithKey returns the sharer of a deduplication ID that has a job key, or nil.
func (q *openQueue) sharerWithKey(dedupID, key string) *job {
	if j := q.firstSharer(q.sharerPrefix(dedupID, key)); j != nil && j.key() == key {
		return j
	}
	return nil
}

// firstSharer returns the job of the first record below a key, or nil.
func (q *openQueue) firstSharer(prefix []byte) *job {
	var id uint64
	q.tx.Scan(keys.U8(slices.Clone(prefix), 0), keys.After(prefix), func(_, value []byte) bool {
		id = core.ColumnU64(value)
		return false
	})
	if id == 0 {
		return nil
	}
	return mustJob(q.tx, q.name, id)
}

func (q *openQueue) sharerKey(j *job) []byte {
	return keys.U64(q.sharerPrefix(j.rec.DedupId, j.key()), j.id)
}

func (q *openQueue) sharerPrefix(dedupID, key string) []byte {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(key)) // it never fails
	return keys.U64(dedupKey(q.tx, q.name, dedupID), hash.Sum64())
}

func (j *job) key() string { return jobmeta.Key(j.id, j.rec.KeySuffix, j.rec.Headers) }
