package holds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// lostByNextRenewal requires that a grant survives a renewal, and not the first one after seize.
func (r *rig) lostByNextRenewal(s *conclave.Session, held context.Context, seize func() error) {
	r.t.Helper()
	r.renewed(s)
	testkit.Must(r.t, context.Cause(held))
	testkit.Must(r.t, seize())
	// A hold-until beyond this one comes from a renewal that was sent after the break.
	limit := time.Now().Add(ttl - ttl/10)
	testkit.Until(r.t, launch.Patience, "a renewal after the break", func() bool {
		testkit.Must(r.t, context.Cause(s.Context()))
		return time.Now().Add(s.Remaining()).After(limit)
	})
	if held.Err() == nil || !errors.Is(context.Cause(held), conclave.ErrLost) {
		r.t.Errorf("after a renewal, the cause of the lost grant's context is %v", context.Cause(held))
	}
}

// Promise R7: with the smallest role and no stream.
func TestRenewalReportsABreak(t *testing.T) {
	eachKind(t, func(r *rig, k kind) {
		s := r.session(r.streamless(k.task, nil), ttl)
		held, err := k.take(r, s)
		testkit.Must(r.t, err)
		r.lostByNextRenewal(s, held, func() error { return k.seize(r, s) })
	})
}

// Promise R7: no stream reports a release by token.
func TestRenewalReportsAReleaseByAnotherClient(t *testing.T) {
	r := newRig(t, false)
	s := r.session(r.client(profile.Lock), ttl)
	hold, err := s.Mutex(r.name).Lock(r.ctx)
	testkit.Must(r.t, err)
	r.lostByNextRenewal(s, hold.Context(), func() error { return r.Root.ReleaseMutex(r.ctx, r.name, hold.Token()) })
}

// Promise R7: the grants do not fit into one request.
func TestRenewalChecksAllGrants(t *testing.T) {
	r := newRig(t, false)
	s := r.session(r.streamless(profile.Lock, nil), ttl)
	var all []conclave.Holds
	for i := range 160 {
		var mutexes []*conclave.Mutex
		for j := range 16 {
			mutexes = append(mutexes, s.Mutex(fmt.Sprint(r.name, i, "/", j)))
		}
		holds, err := s.All(mutexes...).TryLock(r.ctx)
		testkit.Must(r.t, err)
		all = append(all, holds)
	}
	r.lostByNextRenewal(s, all[0][0].Context(), func() (err error) {
		for _, hold := range all[0] {
			err = errors.Join(err, r.Root.ReleaseHold(r.ctx, hold.Ref()))
		}
		return err
	})
	for i, holds := range all {
		for _, hold := range holds {
			if hold.Held() != (i > 0) {
				t.Errorf("%s: Held is %t", hold.Name(), hold.Held())
			}
		}
	}
}

// Promise R6: the stream reports a break without a renewal, on both ports.
func TestStreamReportsABreak(t *testing.T) {
	for _, port := range profile.Ports() {
		t.Run(string(port), func(t *testing.T) {
			r := newRig(t, false)
			r.port = port
			s := r.session(r.client(profile.Lock), time.Hour)
			hold, err := s.Mutex(r.name).Lock(r.ctx)
			testkit.Must(r.t, err)
			testkit.Must(r.t, breakMutex(r, s))
			await(r, "the loss", hold.Context().Done())
			if cause := context.Cause(hold.Context()); !errors.Is(cause, conclave.ErrBroken) {
				t.Errorf("the cause is %v", cause)
			}
		})
	}
}

// brokenInTransit breaks a grant while its response is held back. meanwhile returns the fate of
// the response.
func brokenInTransit(r *rig, k kind, ttl time.Duration, meanwhile func(*conclave.Session) error) {
	response := r.stall(k.method)
	s := r.session(r.streamless(k.task, response.intercept), ttl)
	taken := async(func() error {
		_, err := k.take(r, s)
		return err
	})
	await(r, "the grant", response.arrived)
	testkit.Must(r.t, k.seize(r, s))
	response.outcome <- meanwhile(s)
	if err := await(r, "the call", taken); !errors.Is(err, conclave.ErrLost) {
		r.t.Errorf("the call for a broken grant returned %v", err)
	}
	testkit.Must(r.t, context.Cause(s.Context()))
}

// Promise R7: a retry gets the first response, although the grant has been broken since.
func TestRetryDoesNotReviveABrokenGrant(t *testing.T) {
	eachKind(t, func(r *rig, k kind) {
		brokenInTransit(r, k, time.Hour, func(*conclave.Session) error { return io.ErrUnexpectedEOF })
	})
}

// Promise R7: a renewal overtakes the response, and so cannot check its grant.
func TestDelayedResponseDoesNotReviveABrokenGrant(t *testing.T) {
	eachKind(t, func(r *rig, k kind) {
		brokenInTransit(r, k, ttl, func(s *conclave.Session) error {
			r.renewed(s)
			r.renewed(s)
			return nil
		})
	})
}

// Promise R7: a disconnected waiter is granted the mutex, which is broken and taken by another.
func TestDisconnectedWaiterDoesNotJoinTheNextHolder(t *testing.T) {
	r := newRig(t, false)
	other := r.session(r.client(profile.Lock), time.Hour).Mutex(r.name)
	first, err := other.Lock(r.ctx)
	testkit.Must(r.t, err)
	response := r.stall("AcquireMutex")
	s := r.session(r.streamless(profile.Lock, response.intercept), time.Hour)
	locked := async(func() error {
		_, err := s.Mutex(r.name).Lock(r.ctx)
		return err
	})
	r.waiting(1)
	testkit.Must(r.t, first.Unlock(r.ctx))
	await(r, "the grant", response.arrived)
	testkit.Value(r.Root.BreakMutex(r.ctx, r.name, reason, actor, conclave.Immediately()))(t)
	next, err := other.TryLock(r.ctx)
	testkit.Must(r.t, err)
	response.outcome <- io.ErrUnexpectedEOF
	if err := await(r, "Lock", locked); !errors.Is(err, conclave.ErrBroken) || !next.Held() {
		t.Errorf("the waiter's Lock returned %v; the next holder's Held is %t", err, next.Held())
	}
}
