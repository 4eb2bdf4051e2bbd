package grant

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
)

var errGone = errors.New("gone")

func gone() error { return errGone }

// endsAfter returns how long it took until ctx was done.
func endsAfter(ctx context.Context, began time.Time) time.Duration {
	<-ctx.Done()
	return time.Since(began)
}

// Promise T5
func TestMarginToleratesClockDrift(t *testing.T) {
	for ttl := 100 * time.Millisecond; ttl <= 24*time.Hour; ttl += ttl / 20 {
		// A clock that is 1 % slow takes this long to reach hold-until.
		if took := (ttl - Margin(ttl, 0)) * 100 / 99; took > ttl-min(ttl/20, 100*time.Millisecond) {
			t.Errorf("with a TTL of %v, a slow clock ends the hold after %v", ttl, took)
		}
	}
}

// Promise T5
func TestHoldUntil(t *testing.T) {
	tests := map[string]struct {
		answerTook, ttl time.Duration
		want            time.Duration // after the request was sent
		grace           time.Duration
	}{
		"ten seconds":             {0, 10 * time.Second, 9 * time.Second, 0},
		"counted from sending":    {2 * time.Second, 10 * time.Second, 9 * time.Second, 0},
		"margin of a tenth":       {0, 500 * time.Millisecond, 450 * time.Millisecond, 0},
		"margin of a second":      {0, 90 * time.Second, 89 * time.Second, 0},
		"margin of a hundredth":   {0, time.Hour, time.Hour - 36100*time.Millisecond, 0},
		"with a grace and drift":  {0, time.Hour, time.Hour - 40100*time.Millisecond, 5 * time.Second},
		"the answer came late":    {9 * time.Second, 10 * time.Second, 9 * time.Second, 0},
		"the answer came later":   {11 * time.Second, 10 * time.Second, 11 * time.Second, 0},
		"the shortest there are":  {0, 100 * time.Millisecond, 90 * time.Millisecond, 0},
		"with a grace":            {0, time.Minute, 55 * time.Second, 5 * time.Second},
		"with a quarter as grace": {0, 10 * time.Second, 7500 * time.Millisecond, 5 * time.Second},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, sent := time.Now(), Now()
				<-time.After(test.answerTook)
				_, ctx := NewDeadline(t.Context(), sent, test.ttl, test.grace, gone)
				// The boot clock runs in real time here, so it adds a little.
				if got := endsAfter(ctx, began); got > test.want || got < test.want-time.Millisecond {
					t.Errorf("the context ended %v after the request was sent, want %v", got, test.want)
				}
				if cause := context.Cause(ctx); cause != errGone {
					t.Errorf("cause %v", cause)
				}
			})
		})
	}
}

// Promise T5
func TestHoldUntilMovesWithRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 10 * time.Second
		began := time.Now()
		d, ctx := NewDeadline(t.Context(), Now(), ttl, 0, gone)
		for range 3 {
			<-time.After(5 * time.Second)
			sent := Now()
			<-time.After(time.Second)
			if !d.Extend(sent, ttl) {
				t.Fatal("an acknowledged renewal was not taken over")
			}
		}
		// The last one was sent at 17 s.
		if got := endsAfter(ctx, began); got > 26*time.Second || got < 26*time.Second-time.Millisecond {
			t.Errorf("the context ended after %v, want 26s", got)
		}
		if d.Extend(Now(), ttl) {
			t.Error("a renewal revived what had ended")
		}
		if d.Left() != 0 {
			t.Errorf("%v are left of what has ended", d.Left())
		}
	})
}

// Time that a test lets pass counts like any other: for renewals that are under way, too,
// and for a grant whose answer comes later.
func TestElapsedTime(t *testing.T) {
	const ttl, cluster = 10 * time.Second, 0xe1a5ed
	sessions.Follow()
	pass := func(by time.Duration, during func()) {
		_ = sessions.Pass(cluster, func([]sessions.Session) time.Duration { return by }, func() error {
			during()
			return nil
		})
	}
	first := Now().in(cluster)
	d, ctx := NewDeadline(t.Context(), first, ttl, 0, gone)
	late := d.Now()
	pass(8*time.Second, func() {
		if sent := d.Now(); sent.Age() < 8*time.Second {
			t.Error("a renewal that the service may get before time passes counts as later")
		}
	})
	if left := d.Left(); left > time.Second || ctx.Err() != nil {
		t.Errorf("%v are left after 8s of 9s", left)
	}
	if other := Now().in(cluster + 1); other.Age() > time.Second {
		t.Error("time passed for another cluster")
	}
	d.Extend(d.Now(), ttl)
	pass(8*time.Second, func() {})
	if !d.Extend(late, ttl) || ctx.Err() != nil {
		t.Error("the late answer to an earlier renewal ended it")
	}
	if _, granted := NewDeadline(t.Context(), first, ttl, 0, gone); granted.Err() == nil {
		t.Error("a grant of 10s lasts for longer than 16s")
	}
	pass(time.Second, func() {})
	d.Recheck()
	<-ctx.Done() // at once, although the timer was set for later
}

// A process that was stopped runs its timers late, but Err must be right from the
// first call.
func TestErrAsksTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ctx := NewDeadline(t.Context(), Now(), 10*time.Second, 0, gone)
		var g Table
		hold := g.add(newGrant(ctx, Key{Name: "a"}, func() { d.Passed() }))
		both, stop := hold.DeriveContext(t.Context())
		defer stop()

		<-time.After(8 * time.Second)
		d.timer.Stop() // it never fires
		for _, c := range []context.Context{ctx, hold.Ctx, both} {
			if err := c.Err(); err != nil {
				t.Fatalf("ended early: %v", err)
			}
		}
		<-time.After(time.Second)
		if both.Err() == nil {
			t.Error("the context of Do goes on after hold-until")
		}
		for _, c := range []context.Context{ctx, hold.Ctx, both} {
			if c.Err() == nil || !errors.Is(context.Cause(c), errGone) {
				t.Errorf("after hold-until: %v because of %v", c.Err(), context.Cause(c))
			}
		}
	})
}

func TestAgeTakesTheLongerClock(t *testing.T) {
	if sinceBoot() == 0 {
		t.Skip("this system has no boot clock")
	}
	s := Now()
	s.boot -= time.Hour // the machine was suspended for an hour
	if age := s.Age(); age < time.Hour {
		t.Errorf("age %v, want more than an hour", age)
	}
}
