package servertest

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

// alone returns a client of a new namespace.
func alone(t testing.TB) *conclave.Client {
	t.Helper()
	name := strings.ToLower(rand.Text())
	if _, err := dial(t).CreateNamespace(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	return dial(t, conclave.WithNamespace(name))
}

func open(t testing.TB, c *conclave.Client, opts ...conclave.SessionOption) *conclave.Session {
	t.Helper()
	s, err := holderOf(c).NewSession(t.Context(), opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

// hears waits until the session's stream of losses is open. It opens with the
// first grant; earlier losses are found only when the session verifies its
// grants.
func hears(t testing.TB, c *conclave.Client, s *conclave.Session) {
	t.Helper()
	hold, err := s.Mutex("hears").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.BreakMutex(t.Context(), "hears", "a test", "the test", conclave.Immediately()); err != nil {
		t.Fatal(err)
	}
	_ = ended(t, hold.Context())
}

// ended waits until ctx is done, and returns its cause.
func ended(t testing.TB, ctx context.Context) error {
	t.Helper()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(20 * time.Second):
		t.Fatal("the context goes on")
		return nil
	}
}

func TestSessionRenewsItself(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	s := open(t, c, conclave.WithTTL(9*time.Second))
	extended(t, func() time.Duration {
		lease, err := c.GetLease(t.Context(), s.ID())
		if err != nil {
			t.Fatal(err)
		}
		return lease.Remaining
	})
	// The client learns of the renewal after the service has committed it.
	testkit.Until(t, patience, "a renewal", func() bool { return s.Remaining() > s.TTL()/2 })
	if err := context.Cause(s.Context()); err != nil || s.Remaining() > s.TTL() {
		t.Errorf("%v are left of %v, %v", s.Remaining(), s.TTL(), err)
	}
}

// extended waits until a remaining time has grown.
func extended(t testing.TB, left func() time.Duration) {
	t.Helper()
	least := left()
	testkit.Until(t, patience, "a renewal", func() bool {
		now := left()
		least = min(least, now)
		return now > least+time.Second
	})
}

func TestSessionIsToldThatItIsLost(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	s := open(t, c, conclave.WithTTL(10*time.Second))
	hold, err := s.Mutex("a").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	next := open(t, c, conclave.WithTTL(time.Hour))
	granted := make(chan *conclave.Hold)
	go func() {
		h, err := next.Mutex("a").Lock(t.Context())
		if err != nil {
			t.Error(err)
		}
		granted <- h
	}()
	testkit.Until(t, patience, "one waiter", func() bool {
		info, err := c.GetMutex(t.Context(), "a")
		return err == nil && info.Waiting == 1
	})

	srv.Advance(11 * time.Second)

	if after := <-granted; after != nil && after.Token() <= hold.Token() {
		t.Errorf("token %d after %d", after.Token(), hold.Token())
	}
	for _, ctx := range []context.Context{hold.Context(), s.Context()} {
		if cause := ended(t, ctx); !errors.Is(cause, conclave.ErrLost) {
			t.Errorf("it ended because of %v", cause)
		}
	}
	if err := hold.Unlock(t.Context()); !errors.Is(err, conclave.ErrLost) {
		t.Errorf("unlocking what is lost: %v", err)
	}
	if _, err := s.Mutex("b").Lock(t.Context()); !errors.Is(err, conclave.ErrSessionLost) {
		t.Errorf("locking with a lost session: %v", err)
	}
	_, err = c.Put(t.Context(), "k", "v", hold.Guard())
	if !errors.Is(err, conclave.ErrGuardFailed) {
		t.Errorf("a write with a lost hold: %v", err)
	}
}

func TestRevokedSession(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	s := open(t, c)
	if _, err := c.RevokeLease(t.Context(), s.ID(), "maintenance"); err != nil {
		t.Fatal(err)
	}
	cause := ended(t, s.Context())
	if !errors.Is(cause, conclave.ErrSessionLost) || errors.Is(cause, conclave.ErrSessionClosed) {
		t.Errorf("it ended because of %v", cause)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("closing what is lost: %v", err)
	}
}

func TestCloseReleasesAll(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	hold, err := s.Mutex("close").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Close(t.Context()), s.Close(t.Context())); err != nil {
		t.Error(err)
	}
	if cause := context.Cause(hold.Context()); !errors.Is(cause, conclave.ErrSessionClosed) || errors.Is(cause, conclave.ErrLost) {
		t.Errorf("the hold ended because of %v", cause)
	}
	if err := hold.Unlock(t.Context()); err != nil {
		t.Errorf("unlocking what was closed: %v", err)
	}
	if _, err := open(t, c).Mutex("close").TryLock(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := c.GetLease(t.Context(), s.ID()); !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("the lease of a closed session: %v", err)
	}
}

// Close revokes the session even if its context is already done.
func TestCloseWithAnEndedContext(t *testing.T) {
	c := alone(t)
	s := open(t, c, conclave.WithTTL(time.Hour))
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Close(over); err != nil {
		t.Error(err)
	}
	if _, err := c.GetLease(t.Context(), s.ID()); !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("the lease is still there: %v", err)
	}
}

func TestDetachAndAttach(t *testing.T) {
	c := alone(t)
	s := open(t, c, conclave.WithTTL(time.Minute))
	hold, err := s.Mutex("detach").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s.Detach()
	if _, err := open(t, c).Mutex("detach").TryLock(t.Context()); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("after Detach: %v", err)
	}
	again, err := c.AttachSession(t.Context(), s.ID())
	if err != nil {
		t.Fatal(err)
	}
	if err := c.ReleaseMutex(t.Context(), "detach", hold.Token()); err != nil {
		t.Error(err)
	}
	if err := again.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := c.AttachSession(t.Context(), s.ID()); !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("attaching to a closed session: %v", err)
	}
}

// Promise R5
func TestSessionShowsWhoItIs(t *testing.T) {
	c := reading(alone(t))
	s := open(t, c, conclave.WithIdentity("worker-7"), conclave.WithPurpose("nightly run"),
		conclave.WithLabels(map[string]string{"zone": "a"}))
	if _, err := s.Mutex("who", conclave.WithPurpose("backup")).Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := open(t, c).Mutex("who").TryLock(t.Context())
	e, ok := errors.AsType[*conclave.Error](err)
	if !ok || e.Holder == nil {
		t.Fatalf("%v", err)
	}
	if e.Holder.Identity != "worker-7" || e.Holder.Purpose != "backup" || e.Holder.Labels["zone"] != "a" ||
		e.Holder.PID == 0 || e.Holder.Since.IsZero() || e.RetryAfter <= 0 {
		t.Errorf("holder %+v, retry after %v", e.Holder, e.RetryAfter)
	}
	lease, err := c.GetLease(t.Context(), s.ID())
	if err != nil || lease.Card.Purpose != "nightly run" || len(lease.Owns) != 1 {
		t.Errorf("%+v, %v", lease, err)
	}
}
