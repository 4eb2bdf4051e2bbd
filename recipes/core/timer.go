package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// TimerKind is the rule that a persisted timer belongs to. The numbers are on disk.
type TimerKind byte

// TimerType describes a kind of timer.
type TimerType struct {
	Kind TimerKind
	// Fire runs the timer's rule, and returns an estimate of its work. See work.go.
	Fire func(tx Tx, timer DueTimer) (work int)
}

// ByName is TimerType.Fire for a rule that takes a name and the due time, and is one unit of work.
func ByName(rule func(tx Tx, name string, due Clock)) func(Tx, DueTimer) int {
	return func(tx Tx, timer DueTimer) int {
		rule(tx, ReadName(timer.Columns), timer.Due)
		return 1
	}
}

// MaxSpan bounds every duration in a command to ten years, so that adding it to the
// clock cannot overflow.
const MaxSpan = 10 * 365 * 24 * 60 * 60 * 1000

// Later returns the log clock ms from now.
func Later(r Reader, ms int64) Clock {
	return r.Clock() + Clock(min(max(ms, 0), MaxSpan))
}

// TimerKey returns the key of a persisted timer.
func TimerKey(r Reader, due Clock, kind TimerKind, columns []byte) []byte {
	return TimerKeyIn(r.Namespace(), keys.Timer, due, kind, columns)
}

// TimerKeyIn is TimerKey for any namespace and table of timers.
func TimerKeyIn(ns keys.Namespace, table keys.Table, due Clock, kind TimerKind, columns []byte) []byte {
	key := keys.I64(keys.Prefix(ns, table), int64(due))
	return append(keys.U8(key, byte(kind)), columns...)
}

// SetTimer arms a timer. Arming the same (due, kind, columns) again has no effect.
func SetTimer(tx Tx, due Clock, kind TimerKind, columns []byte) {
	tx.Set(TimerKey(tx, due, kind, columns), []byte{})
}

// ClearTimer disarms a timer that SetTimer armed with the same arguments.
func ClearTimer(tx Tx, due Clock, kind TimerKind, columns []byte) {
	tx.Delete(TimerKey(tx, due, kind, columns))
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
		due, found = ReadTimer(key).Due, true
		return false
	})
	return due, found
}

// DueTimer is a timer that is due.
type DueTimer struct {
	key []byte
	Due Clock
	// Columns is the rest of the key after the due time. TimerType.Fire gets it without the leading kind.
	Columns []byte
	// AtLimit is set if the leader has found no space for the results of jobs.
	AtLimit bool
}

// ReadTimer decodes the key of a timer.
func ReadTimer(key []byte) DueTimer {
	due, rest, err := keys.ReadI64(key[keys.HeaderLen:])
	if err != nil {
		panic(fmt.Sprintf("recipes: timer key %x: %v", key, err))
	}
	return DueTimer{key: key, Due: Clock(due), Columns: rest}
}

// dueTimers returns up to limit due timers of a table, in order.
func dueTimers(tx Tx, table keys.Table, limit int) []DueTimer {
	prefix := keys.Prefix(tx.Namespace(), table)
	end := keys.I64(keys.Prefix(tx.Namespace(), table), int64(tx.Clock())+1)
	var timers []DueTimer
	tx.Scan(prefix, end, func(key, _ []byte) bool {
		if len(timers) == limit {
			return false
		}
		timers = append(timers, ReadTimer(key))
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
	bounded, work := Since(tx, Format9), 0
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
		timer.AtLimit = cmd.GetResultsAtLimit()
		work += fire(tx, timer)
	}
	fired += fireCold(tx, limit-fired, stepWork-work)
	due, found := NextDue(tx)
	result.Fired, result.More = int32(fired), found && due <= tx.Clock()
	return result, nil
}

// fire runs the rule that a timer belongs to, and returns its work.
func fire(tx Tx, timer DueTimer) int {
	t := tx.Recipes().timers[timer.Columns[0]]
	if t == nil {
		panic(fmt.Sprintf("recipes: timer of unknown kind %d", timer.Columns[0]))
	}
	timer.Columns = timer.Columns[1:]
	return t.Fire(tx, timer)
}
