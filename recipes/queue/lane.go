package queue

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The next job comes from the lane with the fewest claimed jobs, and among equal lanes from the lane with
// the lowest turn (promise Q18). A lane takes the next turn when it appears and at each claim.
//
//	Lane       the counts and the turn of each lane that is paused or has a ready or claimed job
//	LaneOrder  the unpaused lanes with a ready job, the next one first
//	LaneJob    the ready jobs of each lane
//
// The jobs without a lane form the plain lane. It has none of these records, so that a queue
// without lanes writes nothing for them: its counts and turn follow from the QueueRecord.

// countInLane adds a job in its current state to its lane, or with -1 removes it. It runs before
// the queue's own count changes.
func (q *openQueue) countInLane(j *job, n int64) {
	ready := j.rec.State == logv1.JobState_JOB_STATE_READY
	if !ready && j.rec.State != logv1.JobState_JOB_STATE_CLAIMED {
		return
	}
	if j.rec.Lane == "" {
		if laned := q.rec.LanedReady + q.rec.LanedClaimed; laned > 0 && n > 0 && (!ready || q.rec.Ready+q.rec.Claimed == laned) {
			q.rec.PlainTurn = q.nextTurn()
		}
		return
	}
	lane, known := q.takeLane(j.rec.Lane)
	if n > 0 && (!ready || !known) {
		lane.Turn = q.nextTurn()
	}
	if ready {
		lane.Ready, q.rec.LanedReady = lane.Ready+n, q.rec.LanedReady+n
		if entry := ranked(laneJobPrefix(q.tx, q.name, j.rec.Lane), j.rec.Priority, j.id); n > 0 {
			q.tx.Set(entry, []byte{})
		} else {
			q.tx.Delete(entry)
		}
	} else {
		lane.Claimed, q.rec.LanedClaimed = lane.Claimed+n, q.rec.LanedClaimed+n
	}
	q.saveLane(j.rec.Lane, lane)
}

// takeLane reads a lane, and removes it from the order and the queue's counts until saveLane.
func (q *openQueue) takeLane(name string) (lane *storagev1.LaneRecord, known bool) {
	lane = &storagev1.LaneRecord{}
	known = core.Load(q.tx, laneKey(q.tx, q.name, name), lane)
	if lane.Paused {
		q.rec.PausedLanes, q.rec.PausedReady = q.rec.PausedLanes-1, q.rec.PausedReady-lane.Ready
	} else if lane.Ready > 0 {
		q.tx.Delete(laneOrderKey(q.tx, q.name, lane))
	}
	return lane, known
}

func (q *openQueue) saveLane(name string, lane *storagev1.LaneRecord) {
	if lane.Paused {
		q.rec.PausedLanes, q.rec.PausedReady = q.rec.PausedLanes+1, q.rec.PausedReady+lane.Ready
	} else if lane.Ready > 0 {
		q.tx.Set(laneOrderKey(q.tx, q.name, lane), []byte(name))
	}
	if key := laneKey(q.tx, q.name, name); lane.Paused || lane.Ready+lane.Claimed > 0 {
		core.Save(q.tx, key, lane)
	} else {
		q.tx.Delete(key)
	}
}

func (q *openQueue) nextTurn() uint64 {
	q.rec.LastTurn++
	return q.rec.LastTurn
}

// nextLane returns the prefix of the ready jobs of the lane whose turn it is, or nil if all lanes
// with a ready job are at their limit. It reads one entry, because if the first lane is at the
// limit, all are.
func nextLane(r core.Reader, queue string, rec *storagev1.QueueRecord) (jobs []byte) {
	plain := rec.Ready > rec.LanedReady
	if plain {
		jobs = readyPrefix(r, keys.JobReady, queue)
	}
	if rec.LanedReady == 0 {
		return jobs
	}
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.LaneOrder), queue)
	r.Scan(prefix, keys.After(prefix), func(key, lane []byte) bool {
		claimed, turn := int64(core.ColumnU64(key[len(prefix):])), core.ColumnU64(key[len(key)-8:])
		limit, rival := rec.GetPolicy().GetMaxRunningPerLane(), rec.Claimed-rec.LanedClaimed
		if (limit == 0 || claimed < limit) && (!plain || claimed < rival || claimed == rival && turn < rec.PlainTurn) {
			jobs = laneJobPrefix(r, queue, string(lane))
		}
		return false
	})
	return jobs
}

// ListLanes returns the lanes that are paused or have a ready or claimed job, by name.
func ListLanes(r core.Reader, query *queryv1.ListLanes) (*queryv1.ListLanesResult, *logv1.Refusal) {
	var rec storagev1.QueueRecord
	if !core.Load(r, queueKey(r, query.GetQueue()), &rec) {
		return nil, noQueue(query.GetQueue())
	}
	page := core.NewPage(query.GetLimit())
	result := &queryv1.ListLanesResult{}
	if ready, claimed := rec.Ready-rec.LanedReady, rec.Claimed-rec.LanedClaimed; query.GetAfter() == "" && ready+claimed > 0 {
		result.Lanes = append(result.Lanes, &queryv1.LaneInfo{Ready: ready, Claimed: claimed})
	}
	prefix := slices.Clip(keys.Name(keys.Prefix(r.Namespace(), keys.Lane), query.GetQueue()))
	r.Scan(keys.After(keys.Name(prefix, query.GetAfter())), keys.After(prefix), func(key, value []byte) bool {
		if result.More = !page.Reserve(); !result.More {
			var lane storagev1.LaneRecord
			core.Decode(key, value, &lane)
			result.Lanes = append(result.Lanes, &queryv1.LaneInfo{Lane: string(key[len(prefix) : len(key)-1]), Ready: lane.Ready, Claimed: lane.Claimed, Paused: lane.Paused})
		}
		return !result.More
	})
	return result, nil
}

func laneKey(r core.Reader, queue, lane string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.Lane), queue), lane)
}

func laneOrderKey(r core.Reader, queue string, lane *storagev1.LaneRecord) []byte {
	return keys.U64(keys.U64(keys.Name(keys.Prefix(r.Namespace(), keys.LaneOrder), queue), uint64(lane.Claimed)), lane.Turn)
}

func laneJobPrefix(r core.Reader, queue, lane string) []byte {
	return keys.Name(keys.Name(keys.Prefix(r.Namespace(), keys.LaneJob), queue), lane)
}
