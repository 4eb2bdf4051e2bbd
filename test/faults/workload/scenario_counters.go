package workload

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var counterScenarios = []Scenario{
	{Name: "counter", Workload: history.RecipeScenarios, Proves: []string{"C1", "C2", "C3", "C4", "C5", "C6"}, run: counterRules},
	{Name: "rate", Workload: history.RecipeScenarios, Proves: []string{"B2", "B3", "B4", "B5", "B6", "B7"}, run: rateRules},
}

// details returns the fields of a rejection.
func details(err error) *conclave.Error {
	if e, ok := errors.AsType[*conclave.Error](err); ok {
		return e
	}
	return &conclave.Error{}
}

func counterRules(t *trial) {
	ctx, n, start := t.ctx, t.sdk.Counter("n"), 10+t.rand.Int64N(100)
	t.Equal("C1", "the first add", must(n.Add(ctx, start)), start)
	t.Rejected("C2", "an add above the maximum", errOf(n.Add(ctx, 2, conclave.NotAbove(start+1))), conclave.ErrOutOfBounds)
	t.Equal("C2", "a clamped add", must(n.Add(ctx, 9, conclave.NotAbove(start+1), conclave.Clamped())), start+1)
	t.Equal("C2", "an add toward the bounds", must(n.Add(ctx, -1, conclave.NotAbove(0))), start)
	t.Rejected("C2", "an overflow", errOf(n.Add(ctx, math.MaxInt64, conclave.NotBelow(0), conclave.Clamped())), conclave.ErrOutOfBounds)
	_, err := n.Set(ctx, 0, conclave.IfValueIs(start-1))
	t.Rejected("C3", "a set with the wrong value", err, conclave.ErrValueChanged)
	t.Equal("C3", "the value in the rejection", details(err).Value, start)

	ids := must(n.Take(ctx, 5))
	t.Equal("C4", "the IDs", ids, conclave.IDs{First: start + 1, Last: start + 5})
	t.Rejected("C4", "a set below the IDs", errOf(n.Set(ctx, ids.Last-1)), conclave.ErrOutOfBounds)
	t.Rejected("C4", "an add below the IDs", errOf(n.Add(ctx, -1)), conclave.ErrOutOfBounds)
	must(n.Set(ctx, 1000, conclave.GivenElsewhere()))
	next := must(n.Take(ctx, 1)).First
	t.Require("C4", next >= 1_001_000, "the next ID after 1000 were given elsewhere is %d", next)
	t.Equal(manual, "the listed counters", len(collect(t.sdk.Counters(ctx, ""))), 1)

	latch := t.sdk.Counter("latch")
	waiters := func() int { return len(must(latch.Info(ctx)).Waiters) }
	var waits []func() (int64, error)
	var last *conclave.Session
	for target := range int64(3) {
		s := t.session("waiter")
		last, waits = s, append(waits, async(t, func(ctx context.Context) (int64, error) { return s.WaitForCounter(ctx, "latch", target+1) }))
	}
	t.until(func() bool { return waiters() == 3 })
	must(latch.Add(ctx, 2))
	must(latch.Add(ctx, -2))
	t.Equal("C5", "the waits above the highest value", waiters(), 1)
	t.Equal("C5", "the results of the other waits", []int64{must(waits[0]()), must(waits[1]())}, "[2 2]")
	t.OK(t.sdk.Gate("gate").Open(ctx))
	t.Accepted("C5", "a wait at an open gate", last.WaitForGate(ctx, "gate"))
	t.OK(t.sdk.Gate("gate").Close(ctx))
	t.Equal(manual, "a closed gate", must(t.sdk.Counter("gate").Info(ctx)).Value, 0)
	t.OK(last.Close(ctx))
	t.Equal("C5", "the waits after their session", waiters(), 0)

	for _, name := range []string{"m", "n/1", "n/2", "o"} {
		must(t.sdk.Counter(name).Add(ctx, 1))
	}
	deletes := func(which conclave.CounterDeletion, want string) {
		deleted, kept, err := t.sdk.DeleteCounters(ctx, which)
		t.OK(err)
		var left []string
		for _, c := range collect(t.sdk.Counters(ctx, "")) {
			left = append(left, c.Name)
		}
		t.Equal("C6", fmt.Sprintf("the deleted, kept and remaining counters of %+v", which), []any{deleted, kept, left}, want)
	}
	deletes(conclave.CounterDeletion{Name: "n"}, "[0 1 [m n n/1 n/2 o]]")
	deletes(conclave.CounterDeletion{Name: "n/1"}, "[1 0 [m n n/2 o]]")
	deletes(conclave.CounterDeletion{Name: "n", Prefix: true}, "[1 1 [m n o]]")
	t.Equal("C6", "the next ID of a kept counter", must(n.Take(ctx, 1)).First, next+1)
	deletes(conclave.CounterDeletion{Name: "n", Prefix: true, Force: true}, "[1 0 [m o]]")
	t.Equal("C6", "an add to a deleted counter", must(n.Add(ctx, 1)), 1)
}

// rateRules uses one token in eight hours, so that the refill during a trial is negligible.
func rateRules(t *trial) {
	const period = 8 * time.Hour
	periods := func(d time.Duration) int { return int(d.Round(period) / period) }
	ctx, burst := t.ctx, 3+t.rand.IntN(5)
	r := t.sdk.Rate("r", conclave.Per(period, 1), conclave.Burst(burst))
	reserve := func() conclave.Reservation { return must(r.Reserve(ctx, 1, 3*period)) }
	t.Equal("B6", "the tokens left", must(r.Reserve(ctx, burst-1, 0)).Left, 1)
	_, err := r.Reserve(ctx, 3, 0)
	t.Rejected("B2", "a take of too many tokens", err, conclave.ErrLimited)
	t.Equal("B2", "the periods until a retry", periods(details(err).RetryAfter), 2)
	t.Accepted("B2", "a take of the last token", r.Wait(ctx))
	first, second := reserve(), reserve()
	t.Equal("B3", "the periods to wait", []int{periods(first.Wait), periods(second.Wait)}, "[1 2]")
	t.OK(r.Cancel(ctx, first))
	t.Equal("B7", "the periods to wait in place of a canceled reservation", periods(reserve().Wait), 1)
	t.OK(r.Cancel(ctx, second))
	t.OK(r.Cancel(ctx, second))
	t.Equal("B7", "the periods to wait after the last reservation was canceled twice", periods(reserve().Wait), 2)

	set := t.sdk.Rate("set", conclave.PerSecond(1000))
	t.OK(set.Set(ctx, conclave.Per(period, 1), conclave.Burst(1)))
	t.OK(set.Take(ctx))
	t.Rejected("B4", "a take above the administrator's rate", set.Take(ctx), conclave.ErrLimited)
	t.OK(set.Set(ctx, conclave.Per(period, 2), conclave.Burst(5)))
	t.Equal("B4", "the tokens left after a change of the rate", must(set.Info(ctx)).Left, 4)
	t.Equal("B4", "the rates that are set", len(collect(t.sdk.Rates(ctx, "", conclave.OnlySet()))), 1)
	t.OK(set.Set(ctx))
	t.OK(set.Take(ctx))
	t.eventually("B5", "the removal of a full bucket", func() bool { return len(collect(t.sdk.Rates(ctx, "set"))) == 0 })
}
