package leader

import (
	"math"
	"slices"
	"time"

	"github.com/conclavehq/conclave/statemachine/entry"
)

// stallAfter is how long a batch must have waited before its renewals are protected. Checking
// costs a read per renewal, and ordinary waits are shorter.
const stallAfter = 20 * time.Millisecond

const (
	// Entries with only renewals are renewalPause apart, unless one has manyRenewals. Renewals arrive evenly, so
	// each would otherwise cost an entry and an fsync. One on etcd's stream can wait twice: for the previous
	// ones, and for itself. Both must take less than stallAfter (promise T6).
	renewalPause, manyRenewals = stallAfter / 4, 256
	// After a renewal has waited and stayed alone, none waits for loneRenewals. Its caller may renew many leases in turn.
	loneRenewals = 4 * renewalPause
	// Entries with only routine renewals are further apart: by 1/routineShare of the time until the shard's first
	// lease deadline, up to routinePause. So they wait no longer than others when a deadline is near.
	routineShare, routinePause = 64, 100 * time.Millisecond
)

// RoutinePause returns how far apart routine renewals may be sent, given the time until the shard's first lease deadline.
func RoutinePause(untilDue time.Duration) time.Duration {
	return min(untilDue/routineShare, routinePause)
}

// renewalsWaitLocked reports whether the only queued batch waits for more renewals. Any other command ends the wait.
func (l *Leader) renewalsWaitLocked(now time.Time) bool {
	next, pause := l.mu.queue[0], time.Duration(0)
	switch n := len(next.commands); {
	case next.urgency == entry.Awaited && n < manyRenewals && now.Sub(l.mu.renewedAlone) >= loneRenewals:
		pause = renewalPause
	case next.urgency == entry.Routine && n < MaxBatchOps:
		pause = renewalPause
		if due, ok := l.config.NextLeaseDue(); ok {
			pause = max(RoutinePause(l.clock.timeUntil(due)), renewalPause)
		}
	}
	wait := pause - now.Sub(l.mu.renewed)
	l.flushAfterLocked(wait)
	return wait > 0
}

// renewalsLeftLocked records that a batch has left the queue, if it has only renewals.
func (l *Leader) renewalsLeftLocked(taken *batch, now time.Time) {
	if taken.urgency == entry.Urgent {
		return
	}
	l.mu.renewed = now
	if taken.urgency == entry.Awaited && len(taken.commands) == 1 && now.Sub(taken.opened) >= renewalPause/2 {
		l.mu.renewedAlone = now
	}
}

// protectRenewals keeps a stall of this shard from expiring a lease whose renewal arrived in time
// (promise T6). If the next entry's clock would pass the deadline of a lease that has a renewal in
// that entry or in the queue, the clock is set back to just before the deadline: it stood still for
// the rest of the stall, as it does without a leader. Accepting a late renewal instead would revive
// a lease that other commands have seen as expired.
//
// It returns the entry's clock. Only the proposing goroutine calls it.
func (l *Leader) protectRenewals(next *batch, stamp int64) int64 {
	if l.config.RenewalDeadline == nil {
		return stamp
	}
	l.mu.Lock()
	waiting := slices.Concat([]*batch{next}, l.mu.stalled, l.mu.queue)
	// A queued batch may be older than next, which has passed it.
	if !slices.ContainsFunc(waiting, func(b *batch) bool { return time.Since(b.opened) >= stallAfter }) {
		l.mu.Unlock()
		return stamp
	}
	var stamped int64 // the clock of the entries in flight
	if last := l.lastFlightLocked(); last != nil {
		stamped = last.stamp
	}
	unchecked := make([][][]byte, len(waiting))
	for i, b := range waiting {
		unchecked[i], b.checked = append(unchecked[i], b.commands[b.checked:]...), len(b.commands)
	}
	l.mu.Unlock()

	first := int64(math.MaxInt64)
	for i, b := range waiting {
		// Time that a test has skipped counts as having passed before the arrival.
		arrived := stamp - time.Since(b.opened).Milliseconds() - 1
		for _, command := range unchecked[i] {
			switch deadline, ok := l.config.RenewalDeadline(command); {
			case !ok:
			case arrived < deadline:
				b.deadline = min(b.deadline, deadline)
			case stamped != 0: // an entry in flight may have renewed the lease
				b.deadline = min(b.deadline, stamped+1)
			}
		}
		first = min(first, b.deadline)
	}
	if limit := max(first-1, stamped, l.state.Clock()); limit < stamp {
		l.clock.rewind(limit)
		l.config.Log.Warn().Dur("waited", time.Since(next.opened)).Int64("paused_ms", stamp-limit).
			Msg("the shard stalled past the deadline of a lease whose renewal was waiting; the log clock was paused")
		return limit
	}
	return stamp
}
