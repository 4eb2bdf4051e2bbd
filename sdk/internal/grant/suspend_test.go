package grant

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Promise T5: timers stand still during a suspend, and a holder may only be waiting for Done.
func TestSuspendEndsTheSessionPromptly(t *testing.T) {
	if sinceBoot() == 0 {
		t.Skip("this system has no separate boot clock")
	}
	synctest.Test(t, func(t *testing.T) {
		s := session(t)
		<-time.After(time.Second)

		// After a suspend, every stamp is older by the boot clock alone.
		s.Deadline.mu.Lock()
		s.Deadline.sent.boot -= time.Hour
		s.Deadline.mu.Unlock()
		s.shared.suspends.mu.Lock()
		s.shared.suspends.since.boot -= time.Hour
		s.shared.suspends.mu.Unlock()

		if took := endsAfter(s.Ctx, time.Now()); took > suspendTick || !fault.Is(context.Cause(s.Ctx), fault.SessionExpired) {
			t.Errorf("the session ended %v after the resume: %v", took, context.Cause(s.Ctx))
		}
	})
}

// Promise T5: a reading from before a suspend is not reused, although the monotonic clock has stood still.
func TestBootClockIsReadAgain(t *testing.T) {
	if sinceBoot() == 0 {
		t.Skip("this system has no separate boot clock")
	}
	defer lastBoot.Store(nil)
	for name, c := range map[string]struct {
		ran, wall time.Duration
		reused    bool
	}{
		"just read":           {ran: 300 * time.Microsecond, wall: 300 * time.Microsecond, reused: true},
		"suspended":           {wall: time.Hour},
		"suspended, set back": {wall: -time.Hour},
		"wall clock stands":   {ran: time.Millisecond},
	} {
		at, before := time.Now(), sinceBoot()
		lastBoot.Store(&bootReading{at.Add(-c.ran), time.Duration(at.UnixNano()) - c.wall, before - time.Hour})
		if got := recentSinceBoot(at); c.reused && got != before-time.Hour+c.ran || !c.reused && got < before {
			t.Errorf("%s: the boot clock is %v from its value", name, got-before)
		}
	}
}
