package holds

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestSessionReadsItsGrants(t *testing.T) {
	eachKind(t, func(r *rig, k kind) {
		s := r.session(r.client(k.task), ttl)
		_, err := k.take(r, s)
		testkit.Must(r.t, err)
		grants, err := s.Grants(r.ctx)
		listed := func(g conclave.Grant) bool { return g.Name == r.name && g.Token > 0 && g.Kind != "" }
		if err != nil || !slices.ContainsFunc(grants, listed) {
			r.t.Errorf("got %v, %v", grants, err)
		}
		testkit.Must(r.t, k.seize(r, s))
		if grants, err = s.Grants(r.ctx); err != nil || slices.ContainsFunc(grants, listed) {
			r.t.Errorf("after the break: %v, %v", grants, err)
		}
	})
}

// Promise R6
func TestBreakRecordsTheUser(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			r := newRig(t, false)
			s := r.session(r.client(k.task), time.Hour)
			var cause *conclave.Error
			for range 2 { // the first break may precede the stream, which alone has all details
				r.name += "x"
				held, err := k.take(r, s)
				testkit.Must(r.t, err)
				testkit.Must(r.t, k.seize(r, s))
				await(r, "the loss", held.Done())
				cause, _ = errors.AsType[*conclave.Error](context.Cause(held))
			}
			if cause == nil || cause.User != "root" || !errors.Is(cause, conclave.ErrBroken) {
				t.Errorf("the cause is %#v", cause)
			}
			switch k.task {
			case profile.Lock:
				if info, err := r.Root.GetMutex(r.ctx, r.name); err != nil || info.LastBreak.User != "root" || info.LastBreak.Actor != actor {
					t.Errorf("got %+v, %v", info, err)
				}
			case profile.Campaign:
				if info, err := r.Root.Election(r.name).Info(r.ctx); err != nil || info.HandOverUser != "root" || info.HandOverActor != actor {
					t.Errorf("got %+v, %v", info, err)
				}
			}
		})
	}
}
