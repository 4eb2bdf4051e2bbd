package recipes

import (
	"fmt"
	"iter"
	"math/bits"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A claimed job needs a timer, an owned item of its session, and an entry in the index of claimed jobs. The jobs
// of one claim have the same receipt, session and end, so from format 17 neighbors among them share those three
// as a claim set. The table JobClaimSet has a bit for each member. An extension gives a job records of its own.

// claimSetSize is the number of consecutive job IDs that a set can have.
const claimSetSize = 64

// claimSet identifies a set.
type claimSet struct {
	queue          string
	block          uint64 // the IDs of its jobs, divided by claimSetSize
	receipt, lease int64
	due            Clock
}

// claimSet returns the set that a claimed job may be a member of, and its bit there.
func (j *job) claimSet(queue string) (claimSet, uint64) {
	return claimSet{queue, j.id / claimSetSize, j.rec.Receipt, j.rec.LeaseId, Clock(j.rec.DueMs)}, 1 << (j.id % claimSetSize)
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
	return claimSet{queue, columnU64(rest), columnI64(rest[8:]), columnI64(rest[16:]), Clock(columnI64(rest[24:]))}
}

func (s claimSet) key(r Reader) []byte {
	return s.appendColumns(keys.Prefix(r.Namespace(), keys.JobClaimSet))
}

// membersAt returns the bits of the set with a key, 0 if there is none.
func membersAt(r Reader, key []byte) uint64 {
	if value := r.Get(key); value != nil {
		return columnU64(value)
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
func claimSetJobs(r Reader, columns []byte) (queue string, ids []uint64) {
	s := readClaimSet(columns)
	return s.queue, slices.Collect(s.jobs(membersAt(r, s.key(r))))
}

// indexClaim gives a claimed job its timer, owned item and index entry, with shared in a set.
func (j *job) indexClaim(tx Tx, queue string, shared bool) {
	if !shared {
		columns := jobColumns(queue, j.id)
		setTimer(tx, Clock(j.rec.DueMs), timerClaim, columns)
		own(tx, j.rec.LeaseId, ownedClaim, columns)
		tx.Set(stateKey(tx, queue, logv1.JobState_JOB_STATE_CLAIMED, j.id), []byte{})
		return
	}
	s, bit := j.claimSet(queue)
	key := s.key(tx)
	members := membersAt(tx, key)
	if tx.Set(key, keys.U64(nil, members|bit)); members == 0 {
		setTimer(tx, s.due, timerClaimSet, s.appendColumns(nil))
		own(tx, s.lease, ownedClaimSet, s.appendColumns(nil))
	}
}

// unindexClaim undoes indexClaim.
func (j *job) unindexClaim(tx Tx, queue string) {
	if j.leaveClaimSet(tx, queue) {
		return
	}
	columns := jobColumns(queue, j.id)
	clearTimer(tx, Clock(j.rec.DueMs), timerClaim, columns)
	disown(tx, j.rec.LeaseId, ownedClaim, columns)
	tx.Delete(stateKey(tx, queue, logv1.JobState_JOB_STATE_CLAIMED, j.id))
}

// leaveClaimSet reports whether the job was in a set. The last member removes that.
func (j *job) leaveClaimSet(tx Tx, queue string) bool {
	s, bit := j.claimSet(queue)
	key := s.key(tx)
	switch members := membersAt(tx, key); {
	case members&bit == 0:
		return false
	case members == bit:
		tx.Delete(key)
		clearTimer(tx, s.due, timerClaimSet, s.appendColumns(nil))
		disown(tx, s.lease, ownedClaimSet, s.appendColumns(nil))
	default:
		tx.Set(key, keys.U64(nil, members&^bit))
	}
	return true
}

// expireClaimSet ends the claims of a set whose time is over.
func expireClaimSet(tx Tx, columns []byte, due Clock) {
	queue, ids := claimSetJobs(tx, columns)
	for _, id := range ids {
		expireClaim(tx, queue, id, due)
	}
}

// loseClaimSet ends the claims of a set whose session has ended.
func loseClaimSet(tx Tx, p ownedItem, end sessionEnd) {
	queue, ids := claimSetJobs(tx, p.columns)
	for _, id := range ids {
		loseClaim(tx, ownedItem{kind: ownedClaim, name: queue, job: id}, end)
	}
}

// itemized returns an entry of a session's list, or for a claim set the entries that its jobs would have alone.
func itemized(r Reader, entry []byte) [][]byte {
	if ownedKind(entry[0]) != ownedClaimSet {
		return [][]byte{entry}
	}
	var entries [][]byte
	queue, ids := claimSetJobs(r, entry[1:])
	for _, id := range ids {
		entries = append(entries, append([]byte{byte(ownedClaim)}, jobColumns(queue, id)...))
	}
	return entries
}

// jobsInClaimSets returns members of a queue's sets with IDs in [from, to): the lowest limit of them, and perhaps more.
func jobsInClaimSets(r Reader, queue string, from, to uint64, limit int) (ids []uint64) {
	table := keys.Prefix(r.Namespace(), keys.JobClaimSet)
	prefix := slices.Clip(keys.Name(slices.Clip(table), queue))
	var block uint64
	r.Scan(keys.U64(prefix, from/claimSetSize), keys.U64(prefix, to/claimSetSize+1), func(key, value []byte) bool {
		s := readClaimSet(key[len(table):])
		if len(ids) >= limit && s.block != block {
			return false
		}
		block = s.block
		for id := range s.jobs(columnU64(value)) {
			if from <= id && id < to {
				ids = append(ids, id)
			}
		}
		return true
	})
	return ids
}
