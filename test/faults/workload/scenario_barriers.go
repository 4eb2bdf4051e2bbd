package workload

import (
	"context"
	"fmt"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var barrierScenarios = []Scenario{
	{Name: "barrier", Workload: history.RecipeScenarios, Proves: []string{"W1", "W2", "W3", "W5", "W6", "W7"}, run: barrierRounds},
	{Name: "barrier-loss", Workload: history.RecipeScenarios, Proves: []string{"W3", "W7"}, run: barrierLosses},
}

// rounds describes a barrier's rounds, such as "[begun 1/1]" for one party inside and one leaving.
func (t *trial) rounds(barrier string) string {
	var all []string
	for _, r := range must(t.sdk.Barrier(barrier).Info(t.ctx)).Rounds {
		state := "waiting"
		if r.Begun {
			state = "begun"
		}
		all = append(all, fmt.Sprintf("%s %d/%d", state, r.Inside, r.Leaving))
	}
	return fmt.Sprint(all)
}

func (t *trial) awaitRounds(guarantee, barrier, want string) {
	t.eventually(guarantee, "the rounds "+want, func() bool { return t.rounds(barrier) == want })
}

func barrierRounds(t *trial) {
	ctx, a, b := t.ctx, t.session("a"), t.session("b")
	entered := async(t, a.Barrier("b", 2).Enter)
	t.awaitRounds("W1", "b", "[waiting 1/0]")
	t.Rejected("W6", "another party count", errOf(b.Barrier("b", 1).Enter(ctx)), conclave.ErrInvalid)
	t.Rejected("W6", "another policy", errOf(b.Barrier("b", 2, conclave.BreakOnLoss).Enter(ctx)), conclave.ErrInvalid)
	number := must(b.Barrier("b", 2).Enter(ctx)).Number()
	t.Equal("W1", "the rounds after the last party entered", t.rounds("b"), "[begun 2/0]")
	round := must(entered())
	t.Equal("W1", "the round of the first party", round.Number(), number)
	left := async(t, func(ctx context.Context) (any, error) { return nil, round.Leave(ctx) })
	t.awaitRounds("W2", "b", "[begun 1/1]")

	again := t.session("b")
	resumed := async(t, again.Barrier("b", 2).Enter)
	t.awaitRounds("W1", "b", "[begun 1/1 waiting 1/0]")
	t.OK(b.Close(ctx))
	t.Equal("W7", "the rounds after the previous session ended", t.rounds("b"), "[begun 1/1]")
	t.OK(must(resumed()).GiveUp(ctx))
	t.Equal("W3", "the rounds after a party gave up", t.rounds("b"), "[begun 0/1]")
	t.OK(again.Barrier("b", 2).Do(ctx, func(_ context.Context, r *conclave.Round) error {
		t.Equal("W7", "the round of a party that reenters", r.Number(), number)
		return nil
	}))
	t.Equal("W2", "the barriers after the last party left", len(collect(t.sdk.Barriers(ctx, ""))), 0)
	t.Accepted("W2", "the wait to leave", errOf(left()))
	next := must(a.Barrier("b", 1).Enter(ctx)).Number()
	t.Require("W5", next > number, "the round %d follows %d", next, number)
}

func barrierLosses(t *trial) {
	ctx, a, b := t.ctx, t.session("a"), t.session("b")
	entered := async(t, a.Barrier("break", 2, conclave.BreakOnLoss).Enter)
	own := must(b.Barrier("break", 2, conclave.BreakOnLoss).Enter(ctx))
	other := must(entered())
	t.OK(own.GiveUp(ctx))
	t.Equal("W3", "the rounds after a loss under break", t.rounds("break"), "[]")
	t.Rejected("W3", "the context of the other party", t.cause(other.Context()), conclave.ErrLost)

	enter := func(s *conclave.Session) func() (*conclave.Round, error) {
		return async(t, s.Barrier("shrink", 3, conclave.ShrinkOnLoss).Enter)
	}
	enter(a)
	enter(b)
	t.awaitRounds("W3", "shrink", "[waiting 2/0]")
	t.OK(b.Close(ctx))
	b = t.session("b")
	previous := enter(b)
	t.awaitRounds("W7", "shrink", "[waiting 2/0]") // it does not count as the third party
	b = t.session("b")
	enter(b)
	t.Rejected("W7", "the wait of a party's previous session", errOf(previous()), conclave.ErrWaitCanceled)
	t.Equal("W7", "the rounds after an early restart", t.rounds("shrink"), "[waiting 2/0]")
	t.OK(b.Close(ctx))
	must(enter(t.session("c"))())
	t.Equal("W3", "the rounds after a loss under shrink", t.rounds("shrink"), "[begun 2/0]")
}
