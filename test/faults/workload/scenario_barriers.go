package workload

import (
	"context"
	"fmt"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var barrierScenarios = []Scenario{
	{Name: "barrier", Workload: history.RecipeScenarios, Proves: []string{"W1", "W2", "W3", "W5", "W6", "W7"}, run: barrierRounds},
	{Name: "barrier-loss", Workload: history.RecipeScenarios, Proves: []string{"W3", "W7"}, run: barrierLosses},
	{Name: "barrier-restart", Workload: history.RecipeScenarios, Proves: []string{"W8"}, run: barrierRestart},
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

// enterAndCrash enters a barrier of two parties without the SDK, so that nothing renews the party's lease.
func (t *trial) enterAndCrash(barrier, identity string) conclave.LeaseID {
	lease := must(t.sdk.GrantLease(t.ctx, conclave.WithTTL(time.Hour), conclave.WithIdentity(identity)))
	raw, node, ended := t.rawClient(), t.rand.IntN(len(t.load.cfg.Endpoints)), make(chan error, 1)
	t.background.Go(func() {
		ended <- errOf(t.post(raw, node, "BarrierService/EnterBarrier", &conclavev1.EnterBarrierRequest{
			Namespace: t.name, Name: barrier, Parties: 2, LeaseId: int64(lease), WaitForever: true,
			RequestId: &conclavev1.RequestId{Client: t.name, Sequence: 1}, // which keeps its place if the connection breaks
		}))
	})
	t.until(func() bool { return len(ended) > 0 || t.rounds(barrier) != "[]" })
	if t.rounds(barrier) == "[]" {
		t.OK(errAbandoned)
	}
	return lease
}

func barrierRestart(t *trial) {
	ctx, crashed := t.ctx, t.enterAndCrash("b", "job")
	// The restart must be later on the cluster's clock, which a timeout proves.
	must(t.session("holder").Mutex("m").Lock(ctx))
	t.Rejected(manual, "a wait", errOf(t.session("waiter").Mutex("m", conclave.WithWait(10*time.Millisecond)).Lock(ctx)), conclave.ErrWaitTimeout)

	restarted := async(t, t.session("job").Barrier("b", 2).Enter)
	t.until(func() bool { return t.rounds("b") != "[waiting 1/0]" })
	t.Equal("W8", "the rounds with a crashed party and its restart", t.rounds("b"), "[waiting 2/0]")
	must(t.sdk.RevokeLease(ctx, crashed, "crashed"))
	other := must(t.session("job").Barrier("b", 2).Enter(ctx))
	t.Equal("W8", "the round of two living parties with one identity", must(restarted()).Number(), other.Number())
}
