package servertest

import (
	"context"
	"errors"
	"flag"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

var presenceSessions = flag.Int("sessions", 300, "the number of sessions of TestPresenceBehindOneEndpoint")

// With these, only a disconnect can end a session within a test.
var (
	longTTL    = conclave.WithTTL(time.Hour)
	shortGrace = conclave.WithReleaseOnDisconnect(50 * time.Millisecond)
)

func TestPresenceSetting(t *testing.T) {
	if _, err := conclave.Dial(t.Context(), endpoints, conclave.WithReleaseOnDisconnect(time.Millisecond)); !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("Dial with 1 ms: %v", err)
	}
	c := dial(t, conclave.WithNamespace(alone(t).Namespace()), conclave.WithReleaseOnDisconnect(time.Second))
	for _, opt := range []conclave.SessionOption{
		conclave.WithReleaseOnDisconnect(-time.Second), conclave.WithReleaseOnDisconnect(49 * time.Millisecond),
		conclave.WithReleaseOnDisconnect(5001 * time.Millisecond), conclave.WithTTL(time.Second),
	} {
		if _, err := c.NewSession(t.Context(), opt); !errors.Is(err, conclave.ErrInvalid) || !strings.Contains(err.Error(), "half the TTL") {
			t.Errorf("NewSession with %v: %v", opt, err)
		}
	}
	for lease, err := range c.Leases(t.Context()) {
		t.Fatalf("an invalid setting has left a lease: %v, %v", lease, err)
	}
	for want, opt := range map[time.Duration]conclave.SessionOption{
		time.Second: longTTL, 0: conclave.WithReleaseOnDisconnect(0), 5 * time.Second: conclave.WithReleaseOnDisconnect(5 * time.Second),
	} {
		s := open(t, c, opt)
		lease, err := c.GetLease(t.Context(), s.ID())
		if testkit.Must(t, err); lease.ReleaseOnDisconnect != want {
			t.Errorf("the grace period is %v, want %v", lease.ReleaseOnDisconnect, want)
		}
		hears(t, c, s)
		if _, err := holderOf(c).AttachSession(t.Context(), s.ID()); errors.Is(err, conclave.ErrWrongState) != (want > 0) {
			t.Errorf("AttachSession with a grace period of %v: %v", want, err)
		}
	}
}

// Promise L11.
func TestDisconnectEndsAllGrants(t *testing.T) {
	srv := conclavetest.Start(t)
	ctx, f, other := t.Context(), newFrontend(t, srv.Endpoints()...), srv.Client(t)
	s := open(t, dialAt(t, []string{f.URL()}), longTTL, shortGrace, conclave.WithGrace(time.Minute))
	hold, err := s.Mutex("m").Lock(ctx)
	testkit.Must(t, err)
	term, err := s.Election("e").Campaign(ctx, "v")
	testkit.Must(t, err)
	fillQueue(t, other, "q", 1)
	jobs, err := s.Worker("q").Claim(ctx, 1)
	testkit.Must(t, err)
	instance := register(t, s, conclave.Instance{Service: "s", ID: "i", Address: "127.0.0.1:1"})
	grants := []context.Context{s.Context(), hold.Context(), term.Context(), jobs[0].Context(), instance.Context()}

	f.Refuse()
	for i, grant := range grants {
		if err := ended(t, grant); !errors.Is(err, conclave.ErrSessionExpired) || !strings.Contains(err.Error(), "disconnected") {
			t.Errorf("context %d: %v", i, err)
		}
	}
	testkit.Until(t, 30*time.Second, "the lock is free", func() bool { return !isHeld(t, other, "m") })
}

func TestPresenceReattaches(t *testing.T) {
	srv := conclavetest.Start(t)
	f, other := newFrontend(t, srv.Endpoints()...), srv.Client(t)
	s := open(t, dialAt(t, []string{f.URL()}), longTTL, conclave.WithReleaseOnDisconnect(time.Minute))
	for range 3 {
		f.Disconnect()
		hears(t, other, s) // no renewal is due, so this needs a new stream
		testkit.Until(t, 30*time.Second, "hold-until is restored", func() bool { return s.Remaining() > time.Minute })
	}
}

// A closed client must not hand a lock over while its code may run.
func TestPresenceOutlivesTheClient(t *testing.T) {
	srv := conclavetest.Start(t)
	f, other := newFrontend(t, srv.Endpoints()...), srv.Client(t)
	c := dialAt(t, []string{f.URL()}, shortGrace)
	_, err := open(t, c, longTTL).Mutex("m").Lock(t.Context())
	testkit.Must(t, err)
	idle := open(t, c, longTTL, conclave.WithReleaseOnDisconnect(300*time.Millisecond))
	testkit.Must(t, c.Close())
	testkit.Until(t, 30*time.Second, "the session without grants expires", func() bool {
		_, err := other.GetLease(t.Context(), idle.ID())
		return errors.Is(err, conclave.ErrLeaseNotFound)
	})
	if !isHeld(t, other, "m") {
		t.Error("closing the client has released the lock")
	}
}

func TestPresenceWithElapse(t *testing.T) {
	srv := conclavetest.StartTLS(t)
	s := open(t, srv.Client(t, shortGrace))
	srv.Elapse(t, time.Minute)
	testkit.Must(t, context.Cause(s.Context()))
}

// Sessions share a few connections, and keep their streams on different nodes.
func TestPresenceBehindOneEndpoint(t *testing.T) {
	testtier.Slow(t)
	srv := conclavetest.StartCluster(t, 3)
	f := newFrontend(t, srv.Endpoints()...)
	c := dialAt(t, []string{f.URL()}, shortGrace)
	all := openMany(t, c, *presenceSessions)
	if n := f.Accepted(); n > 20 {
		t.Errorf("%d sessions have opened %d connections", len(all), n)
	}
	srv.Nodes()[0].Kill(t) // it got the first connections
	hears(t, c, open(t, c, longTTL))
	for _, s := range all {
		testkit.Must(t, context.Cause(s.Context()))
	}
	t.Logf("%d sessions, %d connections", len(all), f.Accepted())
}

// Sessions share the search for a second node, and a dead endpoint does not prevent them.
func TestPresenceWithOneReachableNode(t *testing.T) {
	testtier.Slow(t)
	srv := conclavetest.StartCluster(t, 3)
	f, dead := newFrontend(t, srv.Endpoints()[0]), newFrontend(t, srv.Endpoints()[1])
	dead.Refuse()
	c, began := dialAt(t, []string{f.URL(), dead.URL()}, shortGrace), time.Now()
	all := openMany(t, c, 100)
	hears(t, c, all[0])
	if n := f.Accepted(); n > 20+int(time.Since(began).Seconds()) {
		t.Errorf("%d sessions have opened %d connections", len(all), n)
	}
}

// openMany opens sessions, 200 at a time. They end with their client.
func openMany(t *testing.T, c *conclave.Client, n int) []*conclave.Session {
	t.Helper()
	all, errs, slots := make([]*conclave.Session, n), make([]error, n), make(chan struct{}, 200)
	var opening sync.WaitGroup
	for i := range all {
		slots <- struct{}{}
		opening.Go(func() {
			all[i], errs[i] = c.NewSession(t.Context(), longTTL)
			<-slots
		})
	}
	opening.Wait()
	testkit.Must(t, errors.Join(errs...))
	return all
}
