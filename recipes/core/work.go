package core

import "github.com/conclavehq/conclave/internal/format/keys"

// This file estimates the work of ending sessions and firing timers, to limit it per command. One
// unit is about the work of releasing a mutex. The estimates decide what a command of format 9
// does, so they are part of that format, and must not depend on how a rule reads its records.

const (
	// stepWork is the work after which a command leaves the rest to the next one.
	stepWork = 1000
	// RecordsPerUnit is how many records a rule reads or deletes in bulk for one unit.
	RecordsPerUnit = 16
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
	if t := r.Recipes().owned[entry[0]]; t != nil && t.Work != nil {
		return t.Work(r, ReadOwnedItem(r, entry))
	}
	return 1
}

// leaseWork returns the work of ending a lease. It stops counting above stepWork.
func leaseWork(r Reader, leaseID int64) int {
	work := ownedWork(r, leaseID)
	ScanAttached(r, leaseID, func(key []byte) bool {
		work += 1 + len(r.Current(key).GetValue())/valueBytesPerUnit
		return work <= stepWork
	})
	return max(work, 1)
}

// affordableLeases returns the first timers of leases, up to the timer with which their work
// reaches stepWork, and that work.
func affordableLeases(r Reader, timers []DueTimer) (_ []DueTimer, work int) {
	for i, timer := range timers {
		if work += leaseWork(r, ColumnI64(timer.Columns)); work >= stepWork {
			return timers[:i+1], work
		}
	}
	return timers, work
}
