package workload

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var electionScenarios = []Scenario{
	{Name: "election", Workload: history.RecipeScenarios, run: electionOrder,
		Proves: []string{"E2", "E3", "E4", "E5", "E6", "E7", "E8", "E10", "E11", "K6", "R1", "R4", "R5", "R6"}},
	{Name: "leader", Workload: history.RecipeScenarios, Proves: []string{"E9", "R7", "R10"}, run: leaderBlocks},
}

func electionOrder(t *trial) {
	ctx, e := t.ctx, t.sdk.Election("e")
	// line has the values of the leader and the candidates.
	line := func() (values string) {
		info := must(e.Info(ctx))
		if info.Leader != nil {
			values = string(info.Leader.Value) + ":"
		}
		for _, c := range info.Candidates {
			values += string(c.Value)
		}
		return values
	}
	first := t.session("a")
	term := must(first.Election("e").Campaign(ctx, "a"))
	sessions, terms := map[string]*conclave.Session{}, map[string]func() (*conclave.Term, error){}
	for i, name := range []string{"b", "c", "d", "e", "f"} {
		s := t.session(name)
		sessions[name], terms[name] = s, async(t, func(ctx context.Context) (*conclave.Term, error) {
			return s.Election("e").Campaign(ctx, name, conclave.WithPriority(i%2))
		})
		t.until(func() bool { return strings.Contains(line(), name) })
	}
	leader := must(e.Leader(ctx))
	t.Equal("E4", "the term beside candidates of higher priority", leader.Term, term.Number())
	t.Require("R5", leader.Card.Identity == "a" && !leader.Card.Since.IsZero(), "the leader shows %+v", leader.Card)
	t.Equal("E3", "the order", line(), "a:cebdf")
	t.Rejected("E11", "a second campaign", errOf(first.Election("e").Campaign(ctx, "x")), conclave.ErrAlreadyHeld)
	t.Rejected("E7", "an unknown successor", e.Resign(ctx, term.Number(), conclave.ResignTo("z")), conclave.ErrCandidateNotFound)
	t.OK(term.Resign(ctx, conclave.ResignTo("d")))
	t.Equal("E7", "the order after a named successor", line(), "d:cebf")
	t.Rejected("E6", "a former leader's proclamation", e.Proclaim(ctx, term.Number(), "x"), conclave.ErrStaleToken)
	t.Rejected("E2", "a former leader's guard", t.tryGuard(term.Guard()), conclave.ErrGuardFailed)

	term = must(terms["d"]())
	before := t.revision()
	last := must(t.sdk.Txn().Then(conclave.OpPut("last", ""), term.OpResign()).Commit(ctx))
	t.Equal("E5", "the order after a resignation", line(), "c:ebf")
	t.Equal("K6", "the revision of a write with a resignation", last.Revision, before+1)
	t.Equal("R1", "the revision that began the next term", must(terms["c"]()).Number(), last.Revision)

	must(e.HandOverWith(ctx, conclave.HandOverOptions{To: "f", Reason: "maintenance", Actor: "operator", Now: true}))
	t.Equal("E8", "the order after a handover", line(), "f:eb")
	info := must(e.Info(ctx))
	t.Equal("R6", "the record of the handover", info.HandOverActor+" "+info.HandOverReason, "operator maintenance")
	_, err := first.Election("e").Campaign(ctx, "a", conclave.WithWait(100*time.Millisecond))
	t.Rejected("E10", "a campaign with a timeout", err, conclave.ErrWaitTimeout)
	must(t.sdk.RevokeLease(ctx, sessions["e"].ID(), ""))
	t.Equal("R4", "the order after two candidacies ended", line(), "f:b")
	t.Equal(manual, "the listed elections", len(collect(t.sdk.Elections(ctx, ""))), 1)

	// The win is committed before or after the cancellation.
	raced := must(first.Election("raced").Campaign(ctx, "a"))
	impatient, cancel := context.WithCancel(ctx)
	defer cancel()
	won := async(t, func(context.Context) (*conclave.Term, error) {
		term, err := sessions["b"].Election("raced").Campaign(impatient, "b")
		return term, cmp.Or(impatient.Err(), err)
	})
	state := func() *conclave.ElectionInfo { return must(t.sdk.Election("raced").Info(ctx)) }
	t.until(func() bool { return len(state().Candidates) == 1 })
	time.AfterFunc(t.between(0, 2*time.Millisecond), cancel)
	t.OK(raced.Resign(ctx))
	if term, _ := won(); term == nil {
		t.eventually("E10", "the end of a canceled campaign's term", func() bool { return state().Leader == nil })
	}
}

// leaderBlocks runs code under terms that end in different ways.
func leaderBlocks(t *trial) {
	ctx, e := t.ctx, t.sdk.Election("e")
	seen := subscribe(t, e.Observe(ctx))
	latest := seen()
	observe := func(term conclave.Token, value string) {
		for latest.Term != term || string(latest.Value) != value {
			if next := seen(); next.Term != 0 {
				t.Require("E9", next.Revision > latest.Revision, "the observer saw %+v after %+v", next, latest)
				latest = next
			}
		}
	}
	// The block outlasts the cancellation of Run, until finish is called.
	running, stop := context.WithCancel(ctx)
	defer stop()
	working, finish := context.WithCancel(ctx)
	defer finish()
	var current atomic.Pointer[conclave.Term]
	ran := async(t, func(context.Context) (any, error) {
		return nil, e.Run(running, "a", func(leading context.Context, term *conclave.Term) error {
			current.Store(term)
			if <-leading.Done(); running.Err() != nil {
				<-working.Done()
			}
			if cause := context.Cause(term.Context()); errors.Is(cause, conclave.ErrSessionExpired) {
				t.abandon(cause)
			}
			return context.Cause(leading)
		}, conclave.WithTTL(time.Minute))
	})
	t.until(func() bool { return current.Load() != nil })
	first := current.Load()
	t.OK(first.Proclaim(ctx, "b"))
	observe(first.Number(), "b")
	must(e.HandOverTerm(ctx, first.Number(), "", "maintenance", "operator"))
	t.Rejected("R7", "the context of a term that was handed over", t.cause(first.Context()), conclave.ErrLost)
	t.eventually(manual, "the next campaign of Run", func() bool { return current.Load() != first })
	second := current.Load()
	observe(second.Number(), "a")
	stop()
	t.sleep(300 * time.Millisecond)
	if err := t.tryGuard(second.Guard()); !errors.Is(context.Cause(second.Context()), conclave.ErrSessionExpired) {
		t.Accepted("R10", "the guard of a block that still runs", err)
	}
	finish()
	must(ran())
}
