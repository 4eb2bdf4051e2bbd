package grant

import (
	"context"
	"errors"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

func never() {}

// Promise R6
func TestLossEndsTheGrant(t *testing.T) {
	var g Table
	lost := Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: "a", Token: 7}
	first := g.add(newGrant(t.Context(), lost, never))
	again := g.add(newGrant(t.Context(), lost, never)) // counted twice
	other := g.add(newGrant(t.Context(), Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: "a", Token: 8}, never))

	cause := errs.Of(lossOf(errs, &conclavev1.Lost{Cause: "broken", Reason: "it hangs", Actor: "ann"}))
	g.Lose(lost, cause)
	for _, hold := range []*Grant{first, again} {
		err := hold.Err()
		if !fault.Is(err, fault.Broken) || !errors.Is(err, fault.ErrLost) || err.Error() != "broken by ann, because: it hangs" {
			t.Errorf("the hold ended with %v", err)
		}
	}
	if err := other.Err(); err != nil {
		t.Errorf("another hold ended with %v", err)
	}
}

// A break may arrive before the response with the grant.
func TestLossBeforeTheGrantIsKnown(t *testing.T) {
	var g Table
	key := Key{Kind: conclavev1.Lost_KIND_ELECTION, Name: "a", Token: 7}
	g.Lose(key, errGone)
	if err := g.add(newGrant(t.Context(), key, never)).Err(); err != errGone {
		t.Errorf("the term began with %v", err)
	}
	for i := range 2 * lostMemory {
		g.Lose(Key{Name: "b", Token: int64(i)}, errGone)
	}
	if len(g.lost) != lostMemory {
		t.Errorf("%d losses are remembered", len(g.lost))
	}
}

func TestReleasedGrantIsForgotten(t *testing.T) {
	var g Table
	key := Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: "a", Token: 7}
	one, two := g.add(newGrant(t.Context(), key, never)), g.add(newGrant(t.Context(), key, never))
	g.remove(one, fault.ErrReleased)
	if len(g.Snapshot()) != 1 || two.Err() != nil {
		t.Error("one unlock of two freed the mutex")
	}
	if context.Cause(one.Ctx) != fault.ErrReleased {
		t.Errorf("the context ended because of %v", context.Cause(one.Ctx))
	}
	g.remove(two, fault.ErrReleased)
	if len(g.open) != 0 {
		t.Error("it is still there")
	}
}
