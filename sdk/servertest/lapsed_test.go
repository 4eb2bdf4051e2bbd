package servertest

import (
	"errors"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/hooks"
)

// After an outage, the service still keeps the session that has expired here. It
// does not stand in the way of the next one.
func TestNextSessionReplacesLapsedOne(t *testing.T) {
	c := alone(t)
	instance := conclave.Instance{Service: "api", ID: "1"}
	register := func(c *conclave.Client, opts ...conclave.SessionOption) (*conclave.Session, error) {
		s := open(t, c, append(opts, conclave.WithTTL(time.Hour))...)
		_, err := s.Register(t.Context(), instance)
		return s, err
	}
	before, err := register(c)
	if err != nil {
		t.Fatal(err)
	}
	hooks.Expire(before)
	if cause := ended(t, before.Context()); !errors.Is(cause, conclave.ErrSessionExpired) {
		t.Fatal(cause)
	}
	if _, err := register(dial(t, conclave.WithNamespace(c.Namespace()))); !errors.Is(err, conclave.ErrInstanceExists) {
		t.Errorf("another client: %v", err)
	}
	if _, err := register(c); err != nil {
		t.Errorf("the same client: %v", err)
	}
	if _, err := register(c); !errors.Is(err, conclave.ErrInstanceExists) {
		t.Errorf("while the second session lives: %v", err)
	}

	named := open(t, c, conclave.WithLeaseID(4711), conclave.WithTTL(time.Hour))
	hooks.Expire(named)
	open(t, c, conclave.WithLeaseID(4711))
	if _, err := c.NewSession(t.Context(), conclave.WithLeaseID(4711)); !errors.Is(err, conclave.ErrLeaseExists) {
		t.Errorf("a lease ID in use: %v", err)
	}
}

// Promise M9
func TestReusedLeaseIDKeepsLockDelay(t *testing.T) {
	c := alone(t)
	lost := open(t, c, conclave.WithLeaseID(4712), conclave.WithTTL(2*time.Second))
	if _, err := lost.Mutex("m", conclave.WithLockDelay(time.Minute)).Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	hooks.Expire(lost)
	_, err := open(t, c, conclave.WithLeaseID(4712)).Mutex("m").TryLock(t.Context())
	if e, ok := errors.AsType[*conclave.Error](err); !ok || e.Reason != "LOCK_DELAY" {
		t.Errorf("locking after the loss: %v", err)
	}
}
