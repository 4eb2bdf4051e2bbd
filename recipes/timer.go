package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// timerKind is the rule that a persisted timer belongs to. The numbers are on disk.
type timerKind byte

const (
	timerMutexDelay   timerKind = 1  // name: the lock-delay ends
	timerMutexWait    timerKind = 2  // name, ticket i64: the wait bound passes
	timerCampaignWait timerKind = 3  // name, ticket i64
	timerClaim        timerKind = 4  // queue name, job u64: the claim ends
	timerJobReady     timerKind = 5  // queue name, job u64: the delay ends
	timerQueueWait    timerKind = 6  // queue name, ticket i64
	timerJobForget    timerKind = 7  // queue name, job u64: a done job goes
	timerTicketForget timerKind = 8  // ticket i64
	timerDedupeClient timerKind = 9  // client name: idle for too long?
	timerMutexBreak   timerKind = 10 // name: a forced break is forgotten
	timerHandOver     timerKind = 11 // name: a hand-over is forgotten
	timerRate         timerKind = 32 // name: the bucket may be full
	timerShareDelay   timerKind = 12 // name, slot u32: the lock-delay ends
	timerQueueWake    timerKind = 13 // queue name: a pause ends, or waiting workers can be served
	timerNextTerm     timerKind = 14 // name: a handover stops waiting for the former leader
	timerClaimSet     timerKind = 15 // the columns of a claimSet: its claims end
	timerBrokenMember timerKind = 35 // name, lease i64: a break stops waiting for the member
	timerCleanup      timerKind = 31 // lease i64: a session that has ended still owns something
	timerOrderedWait  timerKind = 33 // name, ticket i64
	timerSettle       timerKind = 34 // name: members of a group have come or gone
	timerSweep        timerKind = 48 // a compaction has history left to remove
)

// maxSpan bounds every duration in a command to ten years, so that adding it to the
// clock cannot overflow.
const maxSpan = 10 * 365 * 24 * 60 * 60 * 1000

// later returns the log clock ms from now.
func later(r Reader, ms int64) Clock {
	return r.Clock() + Clock(min(max(ms, 0), maxSpan))
}

// timerKey returns the key of a persisted timer.
func timerKey(r Reader, due Clock, kind timerKind, columns []byte) []byte {
	return timerKeyIn(r.Namespace(), keys.Timer, due, kind, columns)
}

func timerKeyIn(ns keys.Namespace, table keys.Table, due Clock, kind timerKind, columns []byte) []byte {
	key := keys.I64(keys.Prefix(ns, table), int64(due))
	return append(keys.U8(key, byte(kind)), columns...)
}

// setTimer arms a timer. Arming the same (due, kind, columns) again has no effect.
func setTimer(tx Tx, due Clock, kind timerKind, columns []byte) {
	tx.Set(timerKey(tx, due, kind, columns), []byte{})
}

// clearTimer disarms a timer that setTimer armed with the same arguments.
func clearTimer(tx Tx, due Clock, kind timerKind, columns []byte) {
	tx.Delete(timerKey(tx, due, kind, columns))
}

// NextDue returns when the first timer of the reader's namespace is due, and false if
// there is none. It only reads hot and derived tables.
func NextDue(r Reader) (Clock, bool) {
	due, found := firstDue(r, keys.Timer)
	if lease, ok := firstDue(r, keys.DerivedTimer); ok && (!found || lease < due) {
		due, found = lease, true
	}
	if cold, ok := coldDue(r); ok && (!found || cold < due) {
		due, found = cold, true
	}
	return due, found
}

// NextLeaseDue returns the first deadline of a lease in the reader's namespace, and false if there
// is none.
func NextLeaseDue(r Reader) (Clock, bool) { return firstDue(r, keys.DerivedTimer) }

func firstDue(r Reader, table keys.Table) (due Clock, found bool) {
	prefix := keys.Prefix(r.Namespace(), table)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		due, found = readTimer(key).due, true
		return false
	})
	return due, found
}

// dueTimer is a timer that is due.
type dueTimer struct {
	key     []byte
	due     Clock
	columns []byte // after the due time: kind and its columns, or the lease
}

// readTimer decodes the key of a timer.
func readTimer(key []byte) dueTimer {
	due, rest, err := keys.ReadI64(key[keys.HeaderLen:])
	if err != nil {
		panic(fmt.Sprintf("recipes: timer key %x: %v", key, err))
	}
	return dueTimer{key: key, due: Clock(due), columns: rest}
}

// dueTimers returns up to limit due timers of a table, in order.
func dueTimers(tx Tx, table keys.Table, limit int) []dueTimer {
	prefix := keys.Prefix(tx.Namespace(), table)
	end := keys.I64(keys.Prefix(tx.Namespace(), table), int64(tx.Clock())+1)
	var timers []dueTimer
	tx.Scan(prefix, end, func(key, _ []byte) bool {
		if len(timers) == limit {
			return false
		}
		timers = append(timers, readTimer(key))
		return true
	})
	return timers
}

// ExpireTimers fires the timers that are due: first those of leases, then the hot ones, then the cold
// ones, each in order of due time (promises T1, T4).
//
// One such command never grants anything twice, so no token repeats (promise R2):
// leases end first, nothing is granted to a session whose lease is due, and the other
// timers end no session.
//
// From format 9, it also stops after the timer with which its work reaches stepWork.
func ExpireTimers(tx Tx, cmd *logv1.ExpireTimers) (*logv1.ExpireTimersResult, *logv1.Refusal) {
	limit := int(cmd.GetLimit())
	if limit <= 0 {
		limit = 1000
	}
	bounded, work := since(tx, format9), 0
	leases := dueTimers(tx, keys.DerivedTimer, limit)
	if bounded {
		leases, work = affordableLeases(tx, leases)
	}
	result := expireLeases(tx, leases)
	fired := len(leases)
	for _, timer := range dueTimers(tx, keys.Timer, limit-len(leases)) {
		if bounded && work >= stepWork {
			break
		}
		fired++
		// A rule that ran for an earlier timer may have disarmed this one.
		if tx.Get(timer.key) == nil {
			continue
		}
		tx.Delete(timer.key)
		if cmd.GetResultsAtLimit() && keepAwaitingSpace(tx, timer) {
			work++
		} else {
			work += fireCounted(tx, timer)
		}
	}
	fired += fireCold(tx, limit-fired, stepWork-work)
	due, found := NextDue(tx)
	result.Fired, result.More = int32(fired), found && due <= tx.Clock()
	return result, nil
}

// fire runs the rule that a timer belongs to.
func fire(tx Tx, timer dueTimer) {
	kind, columns := timerKind(timer.columns[0]), timer.columns[1:]
	switch kind {
	case timerMutexDelay:
		endLockDelay(tx, timerName(columns))
	case timerShareDelay:
		endShareDelay(tx, columns)
	case timerMutexWait:
		timeOut(tx, columns, dropMutexWaiter)
	case timerCampaignWait:
		timeOut(tx, columns, dropCandidate)
	case timerQueueWait:
		timeOut(tx, columns, dropQueueWaiter)
	case timerQueueWake:
		wakeQueue(tx, timerName(columns))
	case timerClaim:
		queue, job := timerJob(columns)
		expireClaim(tx, queue, job, timer.due)
	case timerClaimSet:
		expireClaimSet(tx, columns, timer.due)
	case timerJobReady:
		queue, job := timerJob(columns)
		endJobDelay(tx, queue, job, timer.due)
	case timerJobForget:
		queue, job := timerJob(columns)
		forgetJob(tx, queue, job)
	case timerTicketForget:
		ticket, _, err := keys.ReadI64(columns)
		if err != nil {
			panic(fmt.Sprintf("recipes: ticket timer %x: %v", columns, err))
		}
		forgetTicket(tx, ticket)
	case timerDedupeClient:
		expireDedupeClient(tx, timerName(columns))
	case timerMutexBreak:
		forgetBreak(tx, timerName(columns), timer.due)
	case timerCleanup:
		cleanUp(tx, columnI64(columns))
	case timerHandOver:
		forgetHandOver(tx, timerName(columns), timer.due)
	case timerNextTerm:
		finishHandOver(tx, timerName(columns), loadElection(tx, timerName(columns)))
	case timerBrokenMember:
		name, leaseID := timerNumber(columns)
		loadGroup(tx, name).dismiss(tx, leaseID)
	case timerOrderedWait:
		timeOut(tx, columns, dropOrderedWait)
	case timerSettle:
		settleGroup(tx, timerName(columns))
	case timerSweep:
		sweep(tx)
	case timerRate:
		forgetRate(tx, timerName(columns))
	default:
		panic(fmt.Sprintf("recipes: timer of unknown kind %d", kind))
	}
}

func timerName(columns []byte) string {
	name, _, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return name
}

// timeOut ends a wait whose bound has passed.
func timeOut(tx Tx, columns []byte, drop func(Tx, string, int64, logv1.TicketOutcome, string)) {
	name, ticket := timerNumber(columns)
	drop(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_TIMED_OUT, "")
}

// timerNumber decodes a name, and a ticket or a lease.
func timerNumber(columns []byte) (string, int64) {
	name, rest, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return name, columnI64(rest)
}

func timerJob(columns []byte) (string, uint64) {
	queue, rest, err := keys.ReadName(columns)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	job, _, err := keys.ReadU64(rest)
	if err != nil {
		panic(fmt.Sprintf("recipes: timer columns %x: %v", columns, err))
	}
	return queue, job
}
