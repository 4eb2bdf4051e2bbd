package core

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// A timer that only removes what is retained is in the table ColdTimer, so it takes no memory. One hot
// record per namespace has a time at which the first of them is due, or an earlier time.
//
// The rule of such a timer must accept that the timer is stale: it is not read again before it fires.

// metaColdDue is the field of keys.Meta that has the time of the first cold timer. It exists while there may be a cold timer.
const metaColdDue = 0x1A

func coldDueKey(r Reader) []byte {
	return keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaColdDue)
}

// coldDue returns when the cold timers must be examined next, and false if there are none.
func coldDue(r Reader) (Clock, bool) {
	value := r.Get(coldDueKey(r))
	if value == nil {
		return 0, false
	}
	return Clock(ColumnI64(value)), true
}

// SetColdTimer is SetTimer for a timer that need not be in memory. Before format 16, it is hot nevertheless.
func SetColdTimer(tx Tx, due Clock, kind TimerKind, columns []byte) {
	if !Since(tx, Format16) {
		SetTimer(tx, due, kind, columns)
		return
	}
	tx.Set(TimerKeyIn(tx.Namespace(), keys.ColdTimer, due, kind, columns), []byte{})
	lowerColdDue(tx, due)
}

func lowerColdDue(tx Tx, due Clock) {
	if first, found := coldDue(tx); !found || due < first {
		tx.Set(coldDueKey(tx), keys.I64(nil, int64(due)))
	}
}

// ClearColdTimer disarms a timer that SetColdTimer armed with the same arguments, in any format.
func ClearColdTimer(tx Tx, due Clock, kind TimerKind, columns []byte) {
	ClearTimer(tx, due, kind, columns)
	tx.Delete(TimerKeyIn(tx.Namespace(), keys.ColdTimer, due, kind, columns))
}

// fireCold fires up to limit due cold timers, until their work reaches budget, and returns their number.
// Finding that none was due counts as one timer, so that the leader sees progress.
func fireCold(tx Tx, limit, budget int) (fired int) {
	from, found := coldDue(tx)
	if !found || from > tx.Clock() || limit <= 0 || budget <= 0 {
		return 0
	}
	// Beginning at that time skips the tombstones of the timers that have fired.
	var timers []DueTimer
	prefix := keys.Prefix(tx.Namespace(), keys.ColdTimer)
	tx.Scan(keys.I64(slices.Clone(prefix), int64(from)), keys.After(prefix), func(key, _ []byte) bool {
		timer := ReadTimer(key)
		timers = append(timers, timer)
		return len(timers) <= limit && timer.Due <= tx.Clock()
	})
	// The rules may arm timers, and then lower this time again.
	tx.Delete(coldDueKey(tx))
	for _, timer := range timers {
		if timer.Due > tx.Clock() || fired == limit || budget <= 0 {
			lowerColdDue(tx, timer.Due)
			break
		}
		tx.Delete(timer.key)
		fired, budget = fired+1, budget-fire(tx, timer)
	}
	return max(fired, 1)
}
