package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
)

// This file estimates the work of ending sessions and firing timers, to limit it per command. One
// unit is about the work of releasing a mutex. The estimates decide what a command of format 9
// does, so they are part of that format, and must not depend on how a rule reads its records.

const (
	// stepWork is the work after which a command leaves the rest to the next one.
	stepWork = 1000
	// recordsPerUnit is how many records a rule reads or deletes in bulk for one unit.
	recordsPerUnit = 16
	// valueBytesPerUnit is how many bytes of values a rule deletes for one unit.
	valueBytesPerUnit = 8 << 10
)

// ownedWork returns the work of releasing what a session owns. It stops counting above stepWork.
func ownedWork(r Reader, leaseID int64) (work int) {
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		work += ownedItemWork(r, key[len(prefix):])
		return work <= stepWork
	})
	return work
}

// ownedItemWork returns the work of releasing an entry of a session's list.
func ownedItemWork(r Reader, entry []byte) int {
	switch ownedKind(entry[0]) {
	case ownedClaimSet:
		return len(itemized(r, entry))
	case ownedMember:
		g := loadGroup(r, readOwnedItem(entry).name) // the last member deletes the partitions
		return 1 + int(int64(g.GetOf())/max(g.GetMembers(), 1))/recordsPerUnit
	case ownedParty, ownedWait:
		if p := readOwnedItem(entry); p.awaits != waitCounter {
			return barrierWork(r, p.name)
		}
	}
	return 1
}

// barrierWork returns the work of losing a party, which may read all others.
func barrierWork(r Reader, name string) int {
	parties := 0
	for _, round := range loadBarrier(r, name).GetRounds() {
		parties = max(parties, int(round.GetInside()+round.GetLeaving()))
	}
	return 1 + parties/recordsPerUnit
}

// leaseWork returns the work of ending a lease. It stops counting above stepWork.
func leaseWork(r Reader, leaseID int64) int {
	work := ownedWork(r, leaseID)
	scanAttached(r, leaseID, func(key []byte) bool {
		work += 1 + len(r.Current(key).GetValue())/valueBytesPerUnit
		return work <= stepWork
	})
	return max(work, 1)
}

// affordableLeases returns the first timers of leases, up to the one with which their work
// reaches stepWork, and that work.
func affordableLeases(r Reader, timers []dueTimer) (_ []dueTimer, work int) {
	for i, timer := range timers {
		if work += leaseWork(r, columnI64(timer.columns)); work >= stepWork {
			return timers[:i+1], work
		}
	}
	return timers, work
}

// fireCounted fires a timer and returns its work.
func fireCounted(tx Tx, timer dueTimer) int {
	columns, work := timer.columns[1:], 1
	switch timerKind(timer.columns[0]) {
	case timerMutexDelay, timerShareDelay, timerMutexWait: // each may admit many readers
		waiting := loadMutex(tx, timerName(columns)).Waiting
		fire(tx, timer)
		return max(work, int(waiting-loadMutex(tx, timerName(columns)).Waiting))
	case timerQueueWake:
		claimed := open(tx, timerName(columns)).rec.Claimed
		fire(tx, timer)
		return max(work, int(open(tx, timerName(columns)).rec.Claimed-claimed))
	case timerClaimSet:
		_, ids := claimSetJobs(tx, columns)
		work = len(ids)
	case timerCleanup:
		work = max(work, ownedWork(tx, columnI64(columns)))
	case timerSettle:
		g := loadGroup(tx, timerName(columns))
		work += int(g.GetMembers()) + int(g.GetOf())/recordsPerUnit
	case timerOrderedWait:
		work = barrierWork(tx, timerName(columns))
	case timerDedupeClient:
		work += int(openDedupeClient(tx, timerName(columns)).Stored) / recordsPerUnit
	case timerRate:
		work += int(loadRate(tx, timerName(columns)).Waits) / recordsPerUnit
	}
	fire(tx, timer)
	return work
}
