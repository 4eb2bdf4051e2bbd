package leader

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// expireLimit is how many timers one command fires, so that a mass expiry does not
// delay other commands.
const expireLimit = 500

// stepPause is the time between two steps of a compaction.
const stepPause = 5 * time.Millisecond

// maxClockLag is how far, in milliseconds, the log's clock may be behind the leader's
// while a timer runs. If the leader fails, that time is lost, and timers fire later by
// as much (promise T3).
const maxClockLag = 1000

// maxTransferLag is the same bound before a leadership transfer, which can be prepared.
const maxTransferLag = 20

// CommitClock commits the leader's clock if a timer runs, so that the next leader continues from
// there. It does nothing if the last entry is recent or still in flight, and gives up when ctx is
// done: a transfer is safe without it, and only delays the timers.
func (l *Leader) CommitClock(ctx context.Context) {
	if _, moved := l.raft.Leads(); l.Serves() && l.Drained() {
		l.expireDue(ctx, &duty{leader: l, name: "commit the clock", moved: moved}, maxTransferLag)
	}
}

// expire proposes the expiry of timers as they come due, until the leadership ends.
func (l *Leader) expire(ctx context.Context, moved <-chan struct{}) {
	expiry := &duty{leader: l, name: "expire timers", moved: moved}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		read := l.clock.now() + maxClockLag
		if next, ok := l.state.NextDue(); ok {
			read = min(next, l.state.Clock()+maxClockLag)
		}
		timer.Reset(max(0, l.clock.timeUntil(read)))
		select {
		case <-moved:
			return
		case <-ctx.Done():
			return
		case <-l.state.DueMoved():
		case <-l.clock.skips:
		case <-timer.C:
			if !l.expireDue(ctx, expiry, maxClockLag) && !pause.Unless(ctx, moved, proposePause) {
				return
			}
			if wait := l.pauseAfterStep(); wait > 0 && !pause.Unless(ctx, moved, wait) {
				return
			}
		}
	}
}

// pauseAfterStep returns how long the next step of a compaction or another backlog of timers waits, or 0 if there
// is none. Those are always due, so other commands would queue behind one step after another. No lease waits for the pause.
func (l *Leader) pauseAfterStep() time.Duration {
	if next, ok := l.state.NextDue(); !ok || next >= l.state.Clock() {
		return 0
	}
	if due, ok := l.config.NextLeaseDue(); ok {
		return min(stepPause, l.clock.timeUntil(due))
	}
	return stepPause
}

// expireDue proposes the expiry of due timers and waits until it is applied. If none is
// due but the log's clock is maxLag behind, it proposes one anyway, which only moves the
// clock. It returns false if nothing changed, so that the caller pauses.
func (l *Leader) expireDue(ctx context.Context, expiry *duty, maxLag int64) bool {
	now := l.clock.now()
	namespaces := l.state.DueNamespaces(now)
	idle := len(namespaces) == 0
	if idle {
		next, ok := l.state.NextDue()
		if !ok || now-l.state.Clock() < maxLag {
			return true // the timer is gone or the clock has moved
		}
		if namespaces = l.state.DueNamespaces(next); len(namespaces) == 0 {
			return true
		}
		namespaces = namespaces[:1]
	}
	var commands []*logv1.Command
	for _, namespace := range namespaces {
		expire := &logv1.ExpireTimers{Limit: expireLimit, ResultsAtLimit: l.config.ResultsAtLimit != nil && l.config.ResultsAtLimit(namespace)}
		commands = append(commands, &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_ExpireTimers{ExpireTimers: expire}})
	}
	fired := int32(0)
	for _, result := range expiry.propose(ctx, commands) {
		fired += result.GetExpireTimers().GetFired()
		l.logExpired(result.GetExpireTimers())
	}
	return fired > 0 || idle && l.state.Clock() >= now
}

// logExpired logs the expired sessions, in one line for each cause. Leases that only gave keys a TTL are meant
// to expire, and are left out.
func (l *Leader) logExpired(result *logv1.ExpireTimersResult) {
	log := func(leases []int64, message string) {
		if len(leases) > 0 {
			l.config.Log.Info().Int("count", len(leases)).Ints64("leases", leases[:min(len(leases), 10)]).Msg(message)
		}
	}
	log(result.GetDisconnectedLeaseIds(), "leases expired: their sessions were disconnected")
	log(slices.DeleteFunc(slices.Clone(result.GetExpiredLeaseIds()), func(id int64) bool {
		return slices.Contains(result.GetKeyTtlLeaseIds(), id) || slices.Contains(result.GetDisconnectedLeaseIds(), id)
	}), "leases expired: their sessions did not renew them")
}
