package grant

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// fakeLease is the service's side of a keeper. It answers each renewal with the
// current result of answer.
type fakeLease struct {
	ttl    time.Duration
	answer func(ctx context.Context) error
	// confirming is how long it takes to confirm the grants after a response.
	confirming time.Duration

	acked             atomic.Pointer[time.Time] // when the last acknowledged renewal was sent
	asked, routine    int
	overdues, left    int
	longest, shortest time.Duration // between two renewals
	last              time.Time
}

// fakeRenewal is an attempt to renew a fakeLease.
type fakeRenewal struct {
	*fakeLease
	sent time.Time
}

func (l *fakeLease) renew(routine bool) renewal {
	sent := time.Now()
	if routine {
		l.routine++
	}
	if l.asked++; l.asked > 1 {
		l.longest = max(l.longest, sent.Sub(l.last))
		l.shortest = min(l.shortest, sent.Sub(l.last))
	} else {
		l.shortest = time.Hour
	}
	l.last = sent
	return &fakeRenewal{l, sent}
}

func (r fakeRenewal) send(ctx context.Context) error { return r.answer(ctx) }
func (r fakeRenewal) overtaken()                     { r.left++ }

func (r fakeRenewal) next([]renewal) renewal {
	r.overdues++
	return r.renew(false)
}

func (r fakeRenewal) finish() (time.Duration, error) {
	<-time.After(r.confirming)
	r.acked.Store(&r.sent)
	return r.ttl, nil
}

// keep runs a keeper until its lease ends, and returns the time that took.
func keep(t *testing.T, l *fakeLease) (ended time.Time, cause error) {
	d, ctx := NewDeadline(t.Context(), Now(), l.ttl, 0, func() error { return errs.New(fault.SessionExpired, "") })
	k := newKeeper(d, l.ttl, slog.New(slog.DiscardHandler), errs, l.renew)
	k.run(ctx)
	<-ctx.Done()
	return time.Now(), context.Cause(ctx)
}

func unreachable() error { return errs.New(fault.Unavailable, "no answer") }

// Promise T5
func TestSessionEndsBeforeTheServiceCanRegrant(t *testing.T) {
	const ttl = 10 * time.Second
	tests := map[string]func(ctx context.Context) error{
		"no renewal is answered": func(context.Context) error { return unreachable() },
		"no packet arrives":      func(ctx context.Context) error { <-ctx.Done(); return unreachable() },
		"the answer comes when it is too late": func(context.Context) error {
			<-time.After(30 * time.Second)
			return nil
		},
	}
	for name, broken := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				until := time.Now().Add(time.Minute)
				l := &fakeLease{ttl: ttl}
				l.answer = func(ctx context.Context) error {
					if time.Now().Before(until) {
						return nil
					}
					return broken(ctx)
				}
				d, ctx := NewDeadline(t.Context(), Now(), ttl, 0, func() error { return errs.New(fault.SessionExpired, "") })
				k := newKeeper(d, ttl, slog.New(slog.DiscardHandler), errs, l.renew)
				over := make(chan struct{})
				go func() { defer close(over); k.run(ctx) }()
				<-ctx.Done()
				lived := time.Since(*l.acked.Load())
				<-over
				if lived > 9*time.Second || lived < 9*time.Second-time.Millisecond {
					t.Errorf("it ended %v after the last acknowledged renewal was sent, want 9s", lived)
				}
				if !fault.Is(context.Cause(ctx), fault.SessionExpired) {
					t.Errorf("cause %v", context.Cause(ctx))
				}
			})
		})
	}
}

func TestKeeperRenewsAtAThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		over := time.Now().Add(time.Hour)
		l := &fakeLease{ttl: 9 * time.Second}
		l.answer = func(context.Context) error {
			if time.Now().After(over) {
				return errs.New(fault.LeaseNotFound, "")
			}
			return nil
		}
		ended, cause := keep(t, l)
		if !fault.Is(cause, fault.SessionLost) {
			t.Errorf("cause %v", cause)
		}
		if late := ended.Sub(over); late > 3*time.Second {
			t.Errorf("it learned %v late that the lease is gone", late)
		}
		if l.routine != l.asked {
			t.Errorf("%d of %d renewals were routine", l.routine, l.asked)
		}
		if l.longest > 3*time.Second || l.shortest < 2700*time.Millisecond {
			t.Errorf("renewals between %v and %v apart, want 2.7s to 3s", l.shortest, l.longest)
		}
	})
}

// A failover of the service takes a second or two: the session must not end.
func TestKeeperBridgesAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		l := &fakeLease{ttl: 5 * time.Second}
		l.answer = func(ctx context.Context) error {
			switch passed := time.Since(began); {
			case passed > time.Minute:
				return errs.New(fault.LeaseNotFound, "")
			case passed%(10*time.Second) < 2*time.Second:
				<-ctx.Done() // nobody answers
				return unreachable()
			}
			return nil
		}
		ended, cause := keep(t, l)
		if lived := ended.Sub(began); lived < time.Minute || !fault.Is(cause, fault.SessionLost) {
			t.Errorf("it ended after %v because of %v", lived, cause)
		}
		if l.left == 0 || l.left != l.overdues {
			t.Errorf("it left the nodes of %d of %d silent attempts", l.left, l.overdues)
		}
	})
}

// On a slow disk, every commit may take longer than the keeper waits for one node.
func TestKeeperOutlastsSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		over := time.Now().Add(time.Minute)
		l := &fakeLease{ttl: 10 * time.Second}
		l.answer = func(ctx context.Context) error {
			switch {
			case !pause.For(ctx, 4*time.Second):
				return unreachable()
			case time.Now().After(over):
				return errs.New(fault.LeaseNotFound, "")
			}
			return nil
		}
		if ended, cause := keep(t, l); ended.Before(over) || !fault.Is(cause, fault.SessionLost) {
			t.Errorf("it ended %v early because of %v", over.Sub(ended), cause)
		}
		if l.overdues == 0 || l.asked > 50 || l.left > 0 {
			t.Errorf("%d attempts, of which %d were overdue, and %d made it leave a node", l.asked, l.overdues, l.left)
		}
	})
}

func TestKeeperHurries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLease{ttl: time.Hour, answer: func(context.Context) error { return errs.New(fault.LeaseNotFound, "") }}
		d, ctx := NewDeadline(t.Context(), Now(), l.ttl, 0, gone)
		k := newKeeper(d, l.ttl, slog.New(slog.DiscardHandler), errs, l.renew)
		k.Check()
		k.Check() // twice is as good as once
		began := time.Now()
		k.run(ctx)
		if took := time.Since(began); took != 0 || l.routine > 0 {
			t.Errorf("it took %v and %d routine renewals to learn that the lease is gone", took, l.routine)
		}
	})
}

// Promise R7: the time that it takes to confirm many grants does not delay the next renewal.
func TestKeeperDoesNotCountConfirming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLease{ttl: 10 * time.Second, confirming: 3 * time.Second}
		last, renewals := time.Now(), 0
		l.answer = func(context.Context) error {
			if gap := time.Since(last); gap > l.ttl/3 {
				t.Errorf("%v between two renewals", gap)
			}
			if last, renewals = time.Now(), renewals+1; renewals == 10 {
				return errs.New(fault.LeaseNotFound, "")
			}
			return nil
		}
		if _, cause := keep(t, l); !fault.Is(cause, fault.SessionLost) || l.overdues > 0 {
			t.Errorf("cause %v, %d overdue attempts", cause, l.overdues)
		}
	})
}

// Slow responses delay the next renewal, by at most a sixth of the TTL.
func TestKeeperCountsTheIntervalFromTheResponse(t *testing.T) {
	const ttl = 12 * time.Second
	for took, want := range map[time.Duration]time.Duration{time.Second: 5 * time.Second, 2300 * time.Millisecond: 6 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l, answers := &fakeLease{ttl: ttl}, 0
			l.answer = func(context.Context) error {
				<-time.After(took)
				if answers++; answers == 20 {
					return errs.New(fault.LeaseNotFound, "")
				}
				return nil
			}
			if _, cause := keep(t, l); !fault.Is(cause, fault.SessionLost) || l.longest > want || l.shortest < want-ttl/30 {
				t.Errorf("with responses after %v, renewals were %v to %v apart, want %v; cause %v", took, l.shortest, l.longest, want, cause)
			}
		})
	}
}

func TestRenewalsOfAClientShareTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 30 * time.Second
		k, times := &Keeper{ttl: ttl, created: time.Now()}, map[time.Time]bool{}
		for range 1000 {
			<-time.After(time.Millisecond)
			wait := k.untilRenewal(0)
			if wait > ttl/3 || wait < ttl/4 {
				t.Fatalf("the next renewal is in %v", wait)
			}
			times[time.Now().Add(wait)] = true
		}
		if len(times) < 10 || len(times) > 21 {
			t.Errorf("sessions that began within a second renew at %d different times", len(times))
		}
	})
}
