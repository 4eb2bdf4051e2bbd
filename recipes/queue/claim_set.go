package queue

import (
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A claimed job needs a timer, an owned item of its session, and an entry in the index of claimed jobs. The jobs
// of one claim have the same receipt, session and end, so from format 17 neighbors among them share those three records
// as a claim set. The table JobClaimSet has a bit for each member. An extension gives a job records of its own.

// claimSetSize is the number of consecutive job IDs that a set can have.
const claimSetSize = 64

// claimSet identifies a set.
type claimSet struct {
	queue          string
	block          uint64 // the IDs of its jobs, divided by claimSetSize
	receipt, lease int64
	due            core.Clock
}

// claimSet returns the set that a claimed job may be a member of, and its bit there.
func (j *job) claimSet(queue string) (claimSet, uint64) {
	return claimSet{queue, j.id / claimSetSize, j.rec.Receipt, j.rec.LeaseId, core.Clock(j.rec.DueMs)}, 1 << (j.id % claimSetSize)
}

// appendColumns encodes the columns of the set's record, timer and owned item.
func (s claimSet) appendColumns(to []byte) []byte {
	return keys.I64(keys.I64(keys.I64(keys.U64(keys.Name(to, s.queue), s.block), s.receipt), s.lease), int64(s.due))
}

func readClaimSet(columns []byte) claimSet {
	queue, rest, err := keys.ReadName(columns)
	if err != nil || len(rest) != 4*8 {
		panic(fmt.Sprintf("recipes: claim set %x: %v", columns, err))
	}
	return claimSet{queue, core.ColumnU64(rest), core.ColumnI64(rest[8:]), core.ColumnI64(rest[16:]), core.Clock(core.ColumnI64(rest[24:]))}
}

func (s claimSet) key(r core.Reader) []byte {
	return s.appendColumns(keys.Prefix(r.Namespace(), keys.JobClaimSet))
}

// membersAt returns the bits of the set with a key, 0 if there is none.
func membersAt(r core.Reader, key []byte) uint64 {
	if value := r.Get(key); value != nil {
		return core.ColumnU64(value)
	}
	return 0
}

// jobs yields the IDs of the members, in order.
func (s claimSet) jobs(members uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for members != 0 && yield(s.block*claimSetSize+uint64(bits.TrailingZeros64(members))) {
			members &= members - 1
		}
	}
}

// claimSetJobs returns the present members of the set with these columns.
func claimSetJobs(r core.Reader, columns []byte) (queue string, ids []uint64) {
	s := readClaimSet(columns)
	return s.queue, slices.Collect(s.jobs(membersAt(r, s.key(r))))
}

// indexClaim gives a claimed job its timer, owned item and index entry. If shared is set, it gets them as a member of a set.
func (j *job) indexClaim(tx core.Tx, queue string, shared bool) {
	if !shared {
		columns := jobColumns(queue, j.id)
		core.SetTimer(tx, core.Clock(j.rec.DueMs), timerClaim, columns)
		core.Own(tx, j.rec.LeaseId, ownedClaim, columns)
		tx.Set(stateKey(tx, queue, logv1.JobState_JOB_STATE_CLAIMED, j.id), []byte{})
		return
	}
	s, bit := j.claimSet(queue)
	key := s.key(tx)
	members := membersAt(tx, key)
	if tx.Set(key, keys.U64(nil, members|bit)); members == 0 {
		core.SetTimer(tx, s.due, timerClaimSet, s.appendColumns(nil))
		core.Own(tx, s.lease, ownedClaimSet, s.appendColumns(nil))
	}
}

// unindexClaim undoes indexClaim.
func (j *job) unindexClaim(tx core.Tx, queue string) {
	if j.leaveClaimSet(tx, queue) {
		return
	}
	columns := jobColumns(queue, j.id)
	core.ClearTimer(tx, core.Clock(j.rec.DueMs), timerClaim, columns)
	core.Disown(tx, j.rec.LeaseId, ownedClaim, columns)
	tx.Delete(stateKey(tx, queue, logv1.JobState_JOB_STATE_CLAIMED, j.id))
}

// leaveClaimSet reports whether the job was in a set. The last member removes the set.
func (j *job) leaveClaimSet(tx core.Tx, queue string) bool {
	s, bit := j.claimSet(queue)
	key := s.key(tx)
	switch members := membersAt(tx, key); {
	case members&bit == 0:
		return false
	case members == bit:
		tx.Delete(key)
		core.ClearTimer(tx, s.due, timerClaimSet, s.appendColumns(nil))
		core.Disown(tx, s.lease, ownedClaimSet, s.appendColumns(nil))
	default:
		tx.Set(key, keys.U64(nil, members&^bit))
	}
	return true
}

// expireClaimSet ends the claims of a set whose time is over.
func expireClaimSet(tx core.Tx, timer core.DueTimer) (work int) {
	queue, ids := claimSetJobs(tx, timer.Columns)
	for _, id := range ids {
		expireClaim(tx, queue, id, timer.Due)
	}
	return len(ids)
}

// loseClaimSet ends the claims of a set whose session has ended.
func loseClaimSet(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	queue, ids := claimSetJobs(tx, p.Columns)
	for _, id := range ids {
		loseClaim(tx, core.OwnedItem{Name: queue, OwnedColumns: core.OwnedColumns{Job: id}}, end)
	}
}

// claimsOfSet returns the entries that the jobs of a set would have alone in their session's list.
func claimsOfSet(r core.Reader, set core.OwnedItem) (entries [][]byte) {
	queue, ids := claimSetJobs(r, set.Columns)
	for _, id := range ids {
		entries = append(entries, append([]byte{byte(ownedClaim)}, jobColumns(queue, id)...))
	}
	return entries
}

// jobsInClaimSets returns members of a queue's sets with IDs in [from, to): the lowest limit of them, and perhaps more.
func jobsInClaimSets(r core.Reader, queue string, from, to uint64, limit int) (ids []uint64) {
	table := keys.Prefix(r.Namespace(), keys.JobClaimSet)
	prefix := slices.Clip(keys.Name(slices.Clip(table), queue))
	var block uint64
	r.Scan(keys.U64(prefix, from/claimSetSize), keys.U64(prefix, to/claimSetSize+1), func(key, value []byte) bool {
		s := readClaimSet(key[len(table):])
		if len(ids) >= limit && s.block != block {
			return false
		}
		block = s.block
		for id := range s.jobs(core.ColumnU64(value)) {
			if from <= id && id < to {
				ids = append(ids, id)
			}
		}
		return true
	})
	return ids
}
