package conformance

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// sdkGrant is a kind of grant, as the Go SDK's calls return it without a block.
type sdkGrant struct {
	task profile.Task
	// method is the call whose response has the grant.
	method string
	// take gets the grant and returns its context. It may run beside the case.
	take func(r *rig, s *conclave.Session) (context.Context, error)
	// interrupt ends it as an administrator.
	interrupt func(r *rig)
}

var sdkGrants = map[string]sdkGrant{
	"mutex": {profile.Lock, "AcquireMutex", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Mutex(resource).Lock(r.brief()))
	}, lockGrant.interrupt},
	"shared": {profile.Lock, "AcquireLocks", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Mutex(resource, conclave.Shared()).Lock(r.brief()))
	}, lockGrant.interrupt},
	"semaphore": {profile.Lock, "AcquireLocks", takeSecondSlot, lockGrant.interrupt},
	"locks": {profile.Lock, "AcquireLocks", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.All(s.Mutex("other"), s.Mutex(resource)).Lock(r.brief()))
	}, lockGrant.interrupt},
	"term": {profile.Campaign, "Campaign", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Election(resource).Campaign(r.brief(), ""))
	}, termGrant.interrupt},
	"barrier": {profile.EnterBarriers, "EnterBarrier", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Barrier(resource, 1).Enter(r.brief()))
	}, barrierGrant.interrupt},
	"partitions": {profile.JoinPartitions, "GetGroup", joinGroup, func(r *rig) {
		r.must(r.root.Group(resource).Break(r.brief(), r.members()[0].Lease, "deploy 42", "ada"))
	}},
	"job": {profile.Work, "ClaimJobs", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(claimJob(r, s))
	}, func(r *rig) { r.must(r.root.Queue(resource).Cancel(r.brief(), r.job, "obsolete")) }},
}

func contextOf[T interface{ Context() context.Context }](grant T, err error) (context.Context, error) {
	if err != nil {
		return nil, err
	}
	return grant.Context(), nil
}

func takeSecondSlot(r *rig, s *conclave.Session) (context.Context, error) {
	other, err := r.root.NewSession(r.brief())
	if err == nil {
		_, err = other.Semaphore(resource, 2).Lock(r.brief())
	}
	if err != nil {
		return nil, err
	}
	return contextOf(s.Semaphore(resource, 2).Lock(r.brief()))
}

func claimJob(r *rig, s *conclave.Session) (_ *conclave.Job, err error) {
	if r.job, err = r.root.Queue(resource).Enqueue(r.brief(), nil); err != nil {
		return nil, err
	}
	jobs, err := s.Worker(resource, conclave.WithClaimFor(longTTL)).TryClaim(r.brief(), 1)
	if err != nil {
		return nil, err
	}
	if len(jobs) == 0 {
		return nil, conclave.ErrLost
	}
	return jobs[0], nil
}

func joinGroup(r *rig, s *conclave.Session) (context.Context, error) {
	working := make(chan context.Context, 1)
	left := inBackground(func() error {
		return s.Partitions(resource, 2).Do(r.ctx, func(ctx context.Context, _ conclave.Partitions) error {
			working <- ctx
			<-ctx.Done()
			return nil
		})
	})
	select {
	case ctx := <-working:
		return ctx, nil
	case err := <-left:
		return nil, err
	case <-r.brief().Done():
		return nil, context.DeadlineExceeded
	}
}

func (g sdkGrant) held(r *rig, s *conclave.Session) context.Context {
	held, err := g.take(r, s)
	r.must(err)
	return held
}

// brokenInTransit breaks a grant while its response is held back. meanwhile returns whether to deliver that.
func (g sdkGrant) brokenInTransit(r *rig, s *conclave.Session, meanwhile func() bool) {
	arrived, deliver := r.delay(g.method)
	taken := inBackground(func() error { return errorOf(g.take(r, s)) })
	r.await("the grant", arrived)
	g.interrupt(r)
	deliver <- meanwhile()
	err := r.result("the call", taken)
	r.require(errors.Is(err, conclave.ErrLost), "the call for a broken grant returned %v", err)
	r.must(context.Cause(s.Context()))
}

// sdkGrantCases run for every kind of grant, with its smallest role.
var sdkGrantCases = map[string]func(sdkGrant, *rig){
	// Promise R7
	"BreakWithoutAStream": func(g sdkGrant, r *rig) {
		s := r.sessionOf(r.streamless(g.task), ttl)
		r.lostByNextRenewal(s, g.held(r, s), func() { g.interrupt(r) })
	},

	// Promise R7: a retry gets the first response.
	"BreakBeforeAResentGrant": func(g sdkGrant, r *rig) {
		g.brokenInTransit(r, r.sessionOf(r.streamless(g.task), time.Hour), func() bool { return false })
	},

	// Promise R7: a renewal overtakes the response, and so cannot check its grant.
	"BreakBeforeASlowGrant": func(g sdkGrant, r *rig) {
		s := r.sessionOf(r.streamless(g.task), ttl)
		g.brokenInTransit(r, s, func() bool {
			r.renewed(s)
			r.renewed(s)
			return true
		})
	},

	"EmptyResponse": func(g sdkGrant, r *rig) {
		r.Handle(g.method, emptied)
		_, err := g.take(r, r.sessionOf(r.streamless(g.task), time.Hour))
		r.require(err != nil && !errors.Is(err, context.DeadlineExceeded), "the call returned %v", err)
	},

	"SessionListsItsGrants": func(g sdkGrant, r *rig) {
		s := r.sessionOf(r.direct(profile.ClientPort, g.task), ttl)
		listed := func() bool {
			grants, err := s.Grants(r.brief())
			r.must(err)
			return slices.ContainsFunc(grants, func(g conclave.Grant) bool { return g.Name == resource && g.Token > 0 && g.Kind != "" })
		}
		g.held(r, s)
		r.require(listed(), "the grant is not listed")
		g.interrupt(r)
		r.require(!listed(), "the broken grant is listed")
	},

	"BreakNamesItsUser": sdkGrant.breakNamesItsUser,
}

// Promise R6
func (g sdkGrant) breakNamesItsUser(r *rig) {
	held := g.held(r, r.sessionOf(r.dialAs(r.userFor(g.task), r.URLs), time.Hour))
	r.streaming("WatchLease")
	g.interrupt(r)
	r.await("the loss", held.Done())
	cause, _ := errors.AsType[*conclave.Error](context.Cause(held))
	r.require(cause != nil && cause.User == "root" && errors.Is(cause, conclave.ErrBroken), "the cause is %#v", cause)
	switch g.task {
	case profile.Lock:
		last := r.mutex(resource).LastBreak
		r.require(last.User == "root" && last.Actor == "ada", "the last break is %+v", last)
	case profile.Campaign:
		info, err := r.root.Election(resource).Info(r.brief())
		r.require(err == nil && info.HandOverUser == "root" && info.HandOverActor == "ada", "got %+v, %v", info, err)
	}
}

func TestSDKGrants(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	runSDKGrantCases(t, c, sdkGrantCases)
}

// Promise U1: the CLI's wrappers use explicit sessions, and are upgraded with their node. A node of the last release
// does not report a lost grant to a retry, so a renewal finds that loss.
func TestSDKGrantsOnTheLastRelease(t *testing.T) {
	testtier.Full(t)
	c, _ := productionClusterOf(t, launch.Release(t, launch.LastRelease()))
	cases := maps.Clone(sdkGrantCases)
	cases["BreakBeforeAResentGrant"] = sdkGrant.breakBeforeAnUnmarkedResend
	runSDKGrantCases(t, c, cases)
	for _, name := range []string{"lock", "lead", "work"} {
		t.Run("WrapperLeavesNoWaiter/"+name, func(t *testing.T) {
			(&player{cluster: c, client: wrapper, start: wrapper.driver(t)}).run(t, name, wrapperLeavesNoWaiter(name))
		})
	}
	t.Run("SharedSessionNamesTheUpgrade", func(t *testing.T) { runSDKCase(t, c, sharedSessionNamesTheUpgrade) })
}

// Promise R7
func (g sdkGrant) breakBeforeAnUnmarkedResend(r *rig) {
	s := r.sessionOf(r.streamless(g.task), ttl)
	arrived, deliver := r.delay(g.method)
	var held context.Context
	taken := inBackground(func() (err error) {
		held, err = g.take(r, s)
		return err
	})
	r.await("the grant", arrived)
	g.interrupt(r)
	deliver <- false
	err := r.result("the call", taken)
	if err == nil {
		r.holdsUntil(s, time.Now().Add(s.TTL()*9/10)) // only a renewal that was sent after the break reaches that
		err = context.Cause(held)
	}
	r.require(errors.Is(err, conclave.ErrLost), "the broken grant has the error %v", err)
}

// The session would outlast the case.
func wrapperLeavesNoWaiter(op string) func(*rig) {
	return func(r *rig) {
		kind := map[string]*grantKind{"lock": lockGrant, "lead": termGrant, "work": jobGrant}[op]
		if kind != jobGrant {
			r.must(kind.succeed(r.brief(), r, r.rival()).err)
		} else {
			r.must(r.root.Queue(resource).Set(r.brief(), conclave.MaxRunning(1))) // creates it
		}
		wait := r.start(op, fields{"name": resource, "value": "v", "ttl_ms": longTTL, "claim_ms": longTTL, "concurrency": 1})
		r.until("the wait", func() bool { return kind.awaited(r) })
		wait.canceled().response()
		r.require(!kind.awaited(r), "the wrapper has left its wait behind")
	}
}

func sharedSessionNamesTheUpgrade(r *rig) {
	m := r.direct(profile.ClientPort, profile.Lock).Mutex(resource, conclave.Reentrant())
	r.must(errorOf(m.Lock(r.brief())))
	err := errorOf(m.Lock(r.brief()))
	r.require(errors.Is(err, conclave.ErrNotUpgraded) && strings.Contains(err.Error(), "finalize"), "the second caller got %v", err)
}

func runSDKGrantCases(t *testing.T, c *cluster, cases map[string]func(sdkGrant, *rig)) {
	for name, steps := range cases {
		for kind, grant := range sdkGrants {
			t.Run(name+"/"+kind, func(t *testing.T) { runSDKCase(t, c, func(r *rig) { steps(grant, r) }) })
		}
	}
}
