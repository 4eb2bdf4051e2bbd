package conclave_test

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

func dialNamespace(t *testing.T, name string) *conclave.Client {
	c := testkit.Value(conclave.Dial(t.Context(), endpoints, conclave.WithNamespace(name)))(t)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func inNewNamespace(t *testing.T) *conclave.Client {
	name := strings.ToLower(rand.Text())
	testkit.Value(dialNamespace(t, "default").CreateNamespace(t.Context(), name))(t)
	return dialNamespace(t, name)
}

func open(t *testing.T, c *conclave.Client, opts ...conclave.SessionOption) *conclave.Session {
	s := testkit.Value(c.NewSession(t.Context(), opts...))(t)
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

func registerWeb(t *testing.T, s *conclave.Session, id string) *conclave.Registration {
	return testkit.Value(s.Register(t.Context(), conclave.Instance{Service: "web", ID: id}))(t)
}

// After an outage, the service still keeps the session that has expired here. It
// does not stand in the way of the next one.
func TestNextSessionReplacesLapsedOne(t *testing.T) {
	c := inNewNamespace(t)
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
	conclave.Expire(before)
	if cause := context.Cause(before.Context()); !errors.Is(cause, conclave.ErrSessionExpired) {
		t.Fatal(cause)
	}
	if _, err := register(dialNamespace(t, c.Namespace())); !errors.Is(err, conclave.ErrInstanceExists) {
		t.Errorf("another client: %v", err)
	}
	if _, err := register(c); err != nil {
		t.Errorf("the same client: %v", err)
	}
	if _, err := register(c); !errors.Is(err, conclave.ErrInstanceExists) {
		t.Errorf("while the second session lives: %v", err)
	}

	named := open(t, c, conclave.WithLeaseID(4711), conclave.WithTTL(time.Hour))
	conclave.Expire(named)
	open(t, c, conclave.WithLeaseID(4711))
	if _, err := c.NewSession(t.Context(), conclave.WithLeaseID(4711)); !errors.Is(err, conclave.ErrLeaseExists) {
		t.Errorf("a lease ID in use: %v", err)
	}
}

// Promise M9
func TestReusedLeaseIDKeepsLockDelay(t *testing.T) {
	c := inNewNamespace(t)
	lost := open(t, c, conclave.WithLeaseID(4712), conclave.WithTTL(2*time.Second))
	if _, err := lost.Mutex("m", conclave.WithLockDelay(time.Minute)).Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	conclave.Expire(lost)
	_, err := open(t, c, conclave.WithLeaseID(4712)).Mutex("m").TryLock(t.Context())
	if e, ok := errors.AsType[*conclave.Error](err); !ok || e.Reason != "LOCK_DELAY" {
		t.Errorf("locking after the loss: %v", err)
	}
}

// Promise G6.
func TestAdministratorsDrainLasts(t *testing.T) {
	c := inNewNamespace(t)
	s := open(t, c)
	r := registerWeb(t, s, "1")
	own := registerWeb(t, s, "own")
	testkit.Value(c.UpdateInstance(t.Context(), "web", "1", conclave.SetStatus(conclave.InstanceDraining)))(t)
	if err := errors.Join(r.Update(t.Context(), conclave.SetStatus(conclave.InstanceServing)), own.Drain(t.Context())); err != nil {
		t.Fatal(err)
	}
	if again := registerWeb(t, s, "1"); r.Instance().Status != conclave.InstanceDraining || again.Instance().Status != conclave.InstanceDraining {
		t.Errorf("%v after an update, %v after a registration", r.Instance().Status, again.Instance().Status)
	}
	registerWeb(t, s, "unnoticed")
	testkit.Value(c.UpdateInstance(t.Context(), "web", "unnoticed", conclave.SetStatus(conclave.InstanceDraining)))(t)

	// Each new session of the client keeps it, but not the instance's own drain.
	for range 2 {
		conclave.Expire(s)
		s = open(t, c)
		for id, want := range map[string]conclave.InstanceStatus{"1": conclave.InstanceDraining, "unnoticed": conclave.InstanceDraining, "own": conclave.InstanceServing} {
			if got := registerWeb(t, s, id).Instance().Status; got != want {
				t.Errorf("%s is %v in a new session, want %v", id, got, want)
			}
		}
	}
	testkit.Value(c.UpdateInstance(t.Context(), "web", "1", conclave.SetStatus(conclave.InstanceServing)))(t)
	conclave.Expire(s)
	if got := registerWeb(t, open(t, c), "1").Instance().Status; got != conclave.InstanceServing {
		t.Errorf("it is %v after the drain has ended", got)
	}
}
