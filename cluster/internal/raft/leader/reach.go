package leader

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// reachPause is how often Reach looks whether everything has happened.
const reachPause = 200 * time.Microsecond

// Clock returns the log clock in milliseconds while this replica leads.
func (l *Leader) Clock() int64 { return l.clock.now() }

// Reach moves the log clock forward to ms, unless it is there, and returns when all timers and
// schedules that are due have fired. It returns false if this replica does not lead, or no
// longer. It is for tests that would have to wait otherwise.
func (l *Leader) Reach(ctx context.Context, ms int64) bool {
	_, moved := l.raft.Leads()
	if !l.Serves() {
		return false
	}
	l.clock.skip(max(0, time.Duration(ms-l.clock.now())*time.Millisecond))
	select {
	case l.wallMoved <- struct{}{}:
	default:
	}
	for l.behind() {
		if !pause.Unless(ctx, moved, reachPause) {
			return false
		}
	}
	return true
}

// behind reports whether something is due, or the log has not heard of the time.
func (l *Leader) behind() bool {
	now := l.clock.now()
	if wake, ok := l.state.NextWake(); ok && wake <= l.config.Now().UnixMilli() {
		return true
	}
	_, ticking := l.state.NextDue()
	return ticking && now-l.state.Clock() > maxClockLag || len(l.state.DueNamespaces(now)) > 0
}
