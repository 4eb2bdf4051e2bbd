package servertest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// These tests are about the calls that take no session.

func leases(t *testing.T, c *conclave.Client) (all []conclave.LeaseID) {
	for lease, err := range c.Leases(t.Context()) {
		testkit.Must(t, err)
		all = append(all, lease.ID)
	}
	return all
}

func revokeAll(t *testing.T, c *conclave.Client) {
	for _, id := range leases(t, c) {
		testkit.Value(c.RevokeLease(t.Context(), id, "a test"))(t)
	}
}

func instancesOf(t *testing.T, c *conclave.Client) (all []conclave.Instance) {
	for instance, err := range c.Instances(t.Context(), "web") {
		testkit.Must(t, err)
		all = append(all, instance)
	}
	return all
}

func doNothing(context.Context, *conclave.Hold) error { return nil }

// Promise R12
func TestGoroutinesExcludeEachOtherInOneSession(t *testing.T) {
	c := alone(t)
	var inside atomic.Int32
	alone := func() error {
		defer inside.Add(-1)
		if inside.Add(1) > 1 {
			return errors.New("two callers are inside")
		}
		_, err := c.Counter("n").Add(t.Context(), 1)
		return err
	}
	hold := func(context.Context, *conclave.Hold) error { return alone() }
	for name, call := range map[string]func(context.Context) error{
		"mutex":     func(ctx context.Context) error { return c.Mutex("m").Do(ctx, hold) },
		"reentrant": func(ctx context.Context) error { return c.Mutex("m", conclave.Reentrant()).Do(ctx, hold) },
		"semaphore": func(ctx context.Context) error { return c.Semaphore("m", 1).Do(ctx, hold) },
		"locks": func(ctx context.Context) error {
			return c.Locks(c.Mutex("m"), c.Mutex("n")).Do(ctx, func(context.Context, conclave.Holds) error { return alone() })
		},
		"election": func(ctx context.Context) error {
			return c.Election("e").Lead(ctx, "", func(context.Context, *conclave.Term) error { return alone() })
		},
	} {
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				if err := call(t.Context()); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		callers.Wait()
	}
	if n := len(leases(t, c)); n != 1 {
		t.Errorf("the callers have %d sessions", n)
	}
}

func TestRequestInsideItsOwnHold(t *testing.T) {
	c := alone(t)
	testkit.Must(t, c.Mutex("m").Do(t.Context(), func(ctx context.Context, outer *conclave.Hold) error {
		for _, opts := range [][]conclave.MutexOption{nil, {conclave.Shared()}, {conclave.WithWait(time.Minute)}, {conclave.WithTTL(time.Minute)}} {
			if err := c.Mutex("m", opts...).Do(ctx, doNothing); !errors.Is(err, conclave.ErrDeadlock) {
				t.Errorf("with %v: %v", opts, err)
			}
		}
		again := c.Mutex("m", conclave.Reentrant(), conclave.WithTTL(time.Minute))
		if _, err := again.TryLock(t.Context()); !errors.Is(err, conclave.ErrHeld) {
			t.Errorf("outside the hold: %v", err)
		}
		return again.Do(ctx, func(_ context.Context, inner *conclave.Hold) error {
			if inner.Token() != outer.Token() {
				t.Errorf("the tokens are %d and %d", outer.Token(), inner.Token())
			}
			return nil
		})
	}))
	if isHeld(t, c, "m") {
		t.Error("the mutex is still held")
	}
}

func TestCallersWaitForOneCounter(t *testing.T) {
	c := alone(t)
	var callers sync.WaitGroup
	defer callers.Wait()
	for range 3 {
		callers.Go(func() {
			if err := c.Gate("g").Wait(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	testkit.Until(t, patience, "three waiters", func() bool { return len(testkit.Value(c.Counter("g").Info(t.Context()))(t).Waiters) == 3 })
	testkit.Must(t, c.Gate("g").Open(t.Context()))
}

func TestSessionOptionsInAnExplicitSession(t *testing.T) {
	s, ttl := open(t, alone(t)), conclave.WithTTL(time.Minute)
	_, campaign := s.Election("e").Campaign(t.Context(), "", ttl)
	_, enter := s.Barrier("b", 1, ttl).Enter(t.Context())
	for _, err := range []error{
		s.Mutex("m", ttl).Do(t.Context(), doNothing), s.Semaphore("m", 1, ttl).Do(t.Context(), doNothing), campaign, enter,
		s.Worker("q").Work(t.Context(), 1, nil, ttl), s.Partitions("p", 1, ttl).Do(t.Context(), nil),
	} {
		if !errors.Is(err, conclave.ErrInvalid) {
			t.Errorf("got %v", err)
		}
	}
}

func TestLockAfterALostSession(t *testing.T) {
	srv := conclavetest.Start(t)
	line := srv.Line(t)
	c := line.Client(t)
	hold := testkit.Value(c.Mutex("m").Lock(t.Context()))(t)
	line.Cut()
	srv.Elapse(t, time.Minute)
	if err := ended(t, hold.Context()); !errors.Is(err, conclave.ErrSessionExpired) {
		t.Errorf("the hold ended with %v", err)
	}
	line.Heal()
	testkit.Must(t, c.Mutex("m").Do(t.Context(), doNothing))
	revokeAll(t, c)
	testkit.Must(t, c.Mutex("m").Do(t.Context(), doNothing))
}

func TestCloseRevokesTheClientsOwnSessions(t *testing.T) {
	admin := alone(t)
	c := dial(t, conclave.WithNamespace(admin.Namespace()))
	hold := testkit.Value(c.Mutex("m").Lock(t.Context()))(t)
	web := testkit.Value(c.Register(t.Context(), "web", "10.0.0.7:80", conclave.WithTTL(time.Minute)))(t)
	testkit.Value(c.Barrier("b").Enter(t.Context(), 1))(t)
	testkit.Must(t, c.Close())
	for _, err := range []error{ended(t, hold.Context()), ended(t, web.Context()), c.Mutex("m").Do(t.Context(), doNothing)} {
		if !errors.Is(err, conclave.ErrClosed) {
			t.Errorf("got %v", err)
		}
	}
	if left := leases(t, admin); len(left) > 0 {
		t.Errorf("the sessions %v are left", left)
	}
}

func TestTransactionEndsHoldsOfTwoSharedSessions(t *testing.T) {
	c := alone(t)
	a := testkit.Value(c.Mutex("a").Lock(t.Context()))(t)
	b := testkit.Value(c.Mutex("b", conclave.WithTTL(time.Minute)).Lock(t.Context()))(t)
	testkit.Value(c.Txn().Then(a.OpUnlock(), b.OpUnlock()).Commit(t.Context()))(t)
	if isHeld(t, c, "a") || isHeld(t, c, "b") {
		t.Error("a mutex is still held")
	}
}

func TestWorkContinuesWithANewSession(t *testing.T) {
	c := alone(t)
	q := c.Queue("q")
	testkit.Value(q.EnqueueJSON(t.Context(), []int{1, 2}, conclave.WithBackoff(time.Millisecond, time.Millisecond)))(t)
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	var got []int
	testkit.Must(t, q.Work(ctx, func(ctx context.Context, job *conclave.Job) error {
		if job.Attempt == 1 {
			revokeAll(t, c)
			return ended(t, ctx)
		}
		defer stop()
		return job.JSON(&got)
	}))
	if left := leases(t, c); !slices.Equal(got, []int{1, 2}) || len(left) > 0 {
		t.Errorf("the second attempt got %v, and the sessions %v are left", got, left)
	}
}

// Promise G10
func TestRegistrationKeepsItsStateInANewSession(t *testing.T) {
	c := alone(t)
	web := testkit.Value(c.Register(t.Context(), "web", "10.0.0.7:80", conclave.WithZone("z"), conclave.SetWeight(0), conclave.WithTTL(2*time.Second)))(t)
	testkit.Must(t, web.Update(t.Context(), conclave.SetMetadata(map[string]string{"v": "2"})))
	first := web.Instance()
	revokeAll(t, c)
	testkit.Must(t, web.Drain(t.Context()))
	all := instancesOf(t, c)
	if len(all) != 1 {
		t.Fatalf("the instances are %+v", all)
	}
	if i := all[0]; i.ID != first.ID || i.Lease == first.Lease || i.Zone != "z" || i.Weight != 0 || i.Metadata["v"] != "2" || i.Status != conclave.InstanceDraining {
		t.Errorf("%+v has become %+v", first, i)
	}
	testkit.Must(t, c.DeregisterInstance(t.Context(), "web", first.ID))
	if err := ended(t, web.Context()); !errors.Is(err, conclave.ErrLost) || len(instancesOf(t, c)) > 0 {
		t.Errorf("after a removal by another client: %v", err)
	}
}

func TestRegistrationsOfOneClientTakeTurns(t *testing.T) {
	c, id := alone(t), conclave.WithInstanceID("1")
	first := testkit.Value(c.Register(t.Context(), "web", "10.0.0.7:80", id))(t)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := c.Register(short, "web", "10.0.0.8:80", id); !errors.Is(err, context.DeadlineExceeded) || instancesOf(t, c)[0].Address != "10.0.0.7:80" {
		t.Errorf("the second registration got %v", err)
	}
	testkit.Must(t, first.Deregister(t.Context()))
	testkit.Value(c.Register(t.Context(), "web", "10.0.0.8:80", id))(t)
	testkit.Must(t, first.Deregister(t.Context()))
	if all := instancesOf(t, c); len(all) != 1 || all[0].Address != "10.0.0.8:80" {
		t.Errorf("the instances are %+v", all)
	}
}
