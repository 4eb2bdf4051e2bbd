package servertest

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Guarantee B3: Wait returns when its token is there, and not later than its context ends.
func TestRateWait(t *testing.T) {
	c := alone(t)
	quick := c.Rate("test/quick", conclave.PerSecond(20), conclave.Burst(1))
	began := time.Now()
	for range 4 {
		if err := quick.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if took := time.Since(began); took < 145*time.Millisecond {
		t.Errorf("4 tokens at 20 a second took %v", took)
	}

	slow := c.Rate("test/slow", conclave.Per(time.Hour, 1))
	if err := slow.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began = time.Now()
	if err := slow.Wait(ctx); !errors.Is(err, conclave.ErrLimited) || time.Since(began) > 30*time.Second {
		t.Errorf("a token that comes after the deadline: %v after %v", err, time.Since(began))
	}
	canceled, stop := context.WithCancelCause(t.Context())
	time.AfterFunc(50*time.Millisecond, func() { stop(errGaveUp) })
	if err := slow.Wait(canceled); !errors.Is(err, errGaveUp) || !errors.Is(err, context.Canceled) {
		t.Errorf("a wait that was given up: %v", err)
	}
	state, err := c.Rate("test/slow").Info(t.Context())
	if err != nil || state.Left != 0 || state.FullIn < 50*time.Minute || state.FullIn > time.Hour {
		t.Errorf("after a token that was given up: %+v, %v", state, err)
	}
}

var errGaveUp = errors.New("gave up")

// Guarantee B7: canceled waits return their tokens, also if the client is closed at once.
func TestCanceledWaitsReturnTheirTokens(t *testing.T) {
	const waiters = 100
	c := alone(t)
	leaving := dial(t, conclave.WithNamespace(c.Namespace()))
	perMinute := conclave.Per(time.Minute, 1)
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	for range 1 + waiters {
		waiting.Go(func() {
			if err := leaving.Rate("api", perMinute).Wait(ctx); err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
	}
	for {
		info, err := c.Rate("api").Info(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if info.FullIn > waiters*time.Minute {
			break
		}
	}
	cancel()
	if err := leaving.Close(); err != nil {
		t.Fatal(err)
	}
	waiting.Wait()
	if next, err := c.Rate("api", perMinute).Reserve(t.Context(), 1, 24*time.Hour); err != nil || next.Wait > time.Minute {
		t.Errorf("the next caller: %+v, %v", next, err)
	}
}

// Guarantees B4 and B7.
func TestLoweredRateAndCanceledReservation(t *testing.T) {
	c := alone(t)
	rate := c.Rate("api", conclave.Per(24*time.Hour, 10_000))
	if _, err := rate.Reserve(t.Context(), 9000, 0); err != nil {
		t.Fatal(err)
	}
	if err := rate.Set(t.Context(), conclave.Per(time.Hour, 1)); err != nil {
		t.Fatal(err)
	}
	if none, err := rate.Reserve(t.Context(), 0, 0); err != nil || none != (conclave.Reservation{}) {
		t.Errorf("no tokens: %+v, %v", none, err)
	}
	for range 2 {
		taken, err := rate.Reserve(t.Context(), 1, 24*time.Hour)
		if err != nil || taken.Wait < 50*time.Minute || taken.Wait > time.Hour {
			t.Fatalf("reserved %+v, %v", taken, err)
		}
		if err := errors.Join(rate.Cancel(t.Context(), taken), rate.Cancel(t.Context(), taken)); err != nil {
			t.Fatal(err)
		}
	}
	if err := rate.Cancel(t.Context(), conclave.Reservation{ID: "x"}); !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("an invalid ID: %v", err)
	}
}
