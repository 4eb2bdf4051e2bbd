package runner

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// grace is the longest time between SIGTERM and SIGKILL, after a hold is lost or the command
	// itself has exited.
	grace = 5 * time.Second
	// delayQueryTime is how long a command may run after a break while the rest of the lock-delay is
	// unknown, and at most a quarter of the delay.
	delayQueryTime = time.Second
)

// session is the part of a *conclave.Session that a grace period depends on.
type session interface {
	Context() context.Context
	Remaining() time.Duration
	TTL() time.Duration
	Detach()
}

// Grace determines the time between SIGTERM and SIGKILL after a hold is lost. The zero value allows
// 5 s; [SessionFlags.ReserveGrace] returns one that ends before the next holder can start.
type Grace struct {
	// period is how long the command may run after the session's hold-until.
	period time.Duration
	// delay is how long the next holder waits after a break. If the hold is broken right after a renewal has confirmed it,
	// the delay ends delayEnd after that renewal's hold-until; delayEnd may be negative.
	delay, delayEnd time.Duration

	session session
	// DelayLeft, if set, asks the cluster after a break how long the lock-delay lasts at least,
	// counted from the call.
	DelayLeft func(context.Context) (time.Duration, error)
}

// ReserveGrace makes the session expire early enough for a child process to stop before another
// client can acquire its hold. The grace period is most of the reserved time; the remainder is a margin
// for signal delivery. ttl is the TTL of the session, or of a claim in it if that is shorter. delay is how
// long the next holder waits after a break: the TTL or a longer lock-delay, or 0 for a job or a barrier.
//
// Only the part of the lock-delay that exceeds the TTL extends the period. A holder that gets no
// response cannot rule out a break, which would have started the delay up to one TTL earlier.
func (f *SessionFlags) ReserveGrace(ttl, delay time.Duration) Grace {
	extra := max(0, delay-ttl) * 9 / 10
	f.grace = max(0, grace-extra) * 5 / 4
	reserved := min(f.grace, ttl/4) * 4 / 5
	return Grace{period: min(grace, reserved+extra), delay: delay, delayEnd: reserved - ttl + delay*99/100}
}

// In returns the grace period for holds of a session.
func (g Grace) In(s *conclave.Session) Grace {
	g.session = s
	return g
}

// watch returns a context that is done when hold has ended and the grace period is over. The caller
// must call stop.
func (g Grace) watch(hold context.Context) (over context.Context, stop func()) {
	over, end := context.WithCancel(context.Background())
	if g.session == nil {
		return over, endAfter(over, end, hold, cmp.Or(g.period, grace))
	}
	holdUntil := time.Now().Add(g.session.Remaining())
	go func() {
		defer end()
		if holdUntil, lost := g.lastHoldUntil(over, hold, holdUntil); lost {
			pause.For(over, time.Until(g.deadline(over, context.Cause(hold), holdUntil)))
		}
	}()
	// After a break, the session may still have other holds, and may lose them too.
	return over, endAfter(over, end, g.session.Context(), g.period)
}

// whenOverlapping calls report if hold is lost, and stop has not been called by the time that a successor
// may be running. After an expiry or a break, that is later than the grace period. Otherwise the cluster has already
// ended the hold, and the command gets a twentieth of the TTL.
func (g Grace) whenOverlapping(hold context.Context, report func()) (stop func()) {
	if g.session == nil {
		return func() {}
	}
	running, end := context.WithCancel(context.Background())
	forget := context.AfterFunc(hold, func() {
		cause, wait := context.Cause(hold), g.session.TTL()/20
		if errors.Is(cause, conclave.ErrSessionExpired) {
			wait = g.period * 5 / 4
		} else if errors.Is(cause, conclave.ErrBroken) {
			wait = max(wait, g.delay)
		}
		if (errors.Is(cause, conclave.ErrLost) || errors.Is(cause, conclave.ErrJobTimeout)) && pause.For(running, wait) {
			report()
		}
	})
	return func() {
		forget()
		end()
	}
}

// endAfter calls end, which cancels ctx, a period after trigger is done or when stop is called.
func endAfter(ctx context.Context, end func(), trigger context.Context, period time.Duration) (stop func()) {
	forget := context.AfterFunc(trigger, func() {
		pause.For(ctx, period)
		end()
	})
	return func() {
		forget()
		end()
	}
}

// lastHoldUntil waits until hold ends, unless ctx does first. It returns the last hold-until that it
// saw while the hold was current, because later renewals have not confirmed the hold.
func (g Grace) lastHoldUntil(ctx, hold context.Context, last time.Time) (_ time.Time, lost bool) {
	tick := time.NewTicker(g.session.TTL() / 20)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return last, false
		case <-hold.Done():
			return last, true
		case <-tick.C:
			if now, left := time.Now(), g.session.Remaining(); left > 0 && hold.Err() == nil {
				last = now.Add(left)
			}
		}
	}
}

// deadline returns when to kill a command whose hold has just ended.
func (g Grace) deadline(ctx context.Context, cause error, holdUntil time.Time) time.Time {
	now := time.Now()
	switch {
	case !errors.Is(cause, conclave.ErrBroken):
		return now.Add(g.period + min(0, holdUntil.Sub(now))) // this program may have been stalled
	case g.delay == 0:
		return now.Add(grace) // a shorter period would not protect the next holder
	}
	// The break followed the last renewal that confirmed the hold. Only the cluster knows by how much.
	certain := holdUntil.Add(g.delayEnd).Sub(now)
	left := max(certain, min(delayQueryTime, g.delay/4))
	if certain < grace && g.DelayLeft != nil {
		ctx, cancel := context.WithDeadline(ctx, now.Add(left))
		defer cancel()
		if reported, err := g.DelayLeft(ctx); err == nil { // otherwise the local bound applies
			left = max(certain, reported)
		}
	}
	return now.Add(min(grace, left))
}
