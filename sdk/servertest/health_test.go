package servertest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const checkEvery = 20 * time.Millisecond

// register registers an instance of the service "web".
func register(t *testing.T, s *conclave.Session, instance conclave.Instance) *conclave.Registration {
	t.Helper()
	instance.Service = "web"
	r, err := s.Register(t.Context(), instance)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitStatus waits until an instance has a status.
func awaitStatus(t *testing.T, c *conclave.Client, id string, status conclave.InstanceStatus) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for update, err := range c.WatchInstances(ctx, "web") {
		if err != nil {
			t.Fatalf("%s never became %s: %v", id, status, err)
		}
		for _, i := range update.Instances {
			if i.ID == id && i.Status == status {
				return
			}
		}
	}
}

func setStatus(t *testing.T, c *conclave.Client, id string, status conclave.InstanceStatus) {
	t.Helper()
	if _, err := c.UpdateInstance(t.Context(), "web", id, conclave.SetStatus(status)); err != nil {
		t.Fatal(err)
	}
}

// Promise G7.
func TestCheckThatDoesNotReturn(t *testing.T) {
	c := alone(t)
	s, unblock := open(t, c), make(chan struct{})
	for id, misbehave := range map[string]func(){
		"hangs": func() { <-unblock }, "panics": func() { panic("sick") }, "exits": runtime.Goexit,
	} {
		var sick atomic.Bool
		register(t, s, conclave.Instance{ID: id, Status: conclave.InstanceStarting}).KeepChecked(checkEvery, func(context.Context) error {
			if sick.Load() {
				misbehave()
			}
			return nil
		})
		awaitStatus(t, c, id, conclave.InstanceServing)
		sick.Store(true)
		awaitStatus(t, c, id, conclave.InstanceDown)
		sick.Store(false)
		if id == "hangs" {
			close(unblock)
		}
		awaitStatus(t, c, id, conclave.InstanceServing)
	}
}

func TestCheckConnectsDirectly(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	if conclave.CheckHTTP(server.URL)(t.Context()) == nil {
		t.Error("an unknown CA passed")
	}
	trusting := server.Client().Transport.(*http.Transport).Clone()
	if err := conclave.CheckHTTPS(server.URL, trusting.TLSClientConfig)(t.Context()); err != nil {
		t.Error(err)
	}
	trusting.Proxy = func(*http.Request) (*url.URL, error) { return nil, errors.New("the check asked for a proxy") }
	defer func(before http.RoundTripper) { http.DefaultClient.Transport = before }(http.DefaultClient.Transport)
	http.DefaultClient.Transport = trusting
	if err := conclave.CheckHTTP(server.URL)(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestHungCheckDoesNotBlockClose(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	var calls atomic.Int64
	register(t, s, conclave.Instance{ID: "1"}).KeepChecked(checkEvery, func(context.Context) error {
		calls.Add(1)
		<-t.Context().Done()
		return nil
	})
	awaitStatus(t, c, "1", conclave.InstanceDown)
	if err := s.Close(t.Context()); err != nil || calls.Load() > 1 {
		t.Errorf("%d calls, %v", calls.Load(), err)
	}
}

func TestCheckCorrectsTheStatus(t *testing.T) {
	c := alone(t)
	var sick atomic.Bool
	r := register(t, open(t, c, conclave.WithTTL(3*time.Second)), conclave.Instance{ID: "1"})
	r.KeepChecked(checkEvery, func(context.Context) error {
		if sick.Load() {
			return errors.New("sick")
		}
		return nil
	})
	setStatus(t, c, "1", conclave.InstanceStarting)
	awaitStatus(t, c, "1", conclave.InstanceServing)
	sick.Store(true)
	awaitStatus(t, c, "1", conclave.InstanceDown)
	setStatus(t, c, "1", conclave.InstanceServing)
	awaitStatus(t, c, "1", conclave.InstanceDown)
}

// A check that passes does not undo one that fails, until a new registration replaces both.
func TestSeveralChecks(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	var passes atomic.Int64
	pass := func(context.Context) error { passes.Add(1); return nil }
	r := register(t, s, conclave.Instance{ID: "1"})
	r.KeepChecked(checkEvery, func(context.Context) error { return errors.New("sick") })
	r.KeepChecked(checkEvery, pass)
	testkit.Until(t, 30*time.Second, "it is down", func() bool { return r.Instance().Status == conclave.InstanceDown })
	down, then := r.Instance(), passes.Load()
	testkit.Until(t, 30*time.Second, "more checks have passed", func() bool { return passes.Load() > then+5 })
	if now := r.Instance(); now.Modified != down.Modified {
		t.Errorf("the status changed: %+v", now)
	}
	register(t, s, conclave.Instance{ID: "1", Status: conclave.InstanceStarting}).KeepChecked(checkEvery, pass)
	awaitStatus(t, c, "1", conclave.InstanceServing)
}

// The handle of a removed instance does not affect the next one with that ID.
func TestOldRegistrationIsHarmless(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	for id, next := range map[string]*conclave.Session{"same session": s, "other session": open(t, c)} {
		old := register(t, s, conclave.Instance{ID: id})
		if err := c.DeregisterInstance(t.Context(), "web", id); err != nil {
			t.Fatal(err)
		}
		current := register(t, next, conclave.Instance{ID: id})
		if err := old.Drain(t.Context()); err == nil {
			t.Errorf("%s: the old registration drained the new one", id)
		}
		if err := old.Deregister(t.Context()); err != nil {
			t.Errorf("%s: %v", id, err)
		}
		if err := current.Update(t.Context()); err != nil || current.Instance().Status != conclave.InstanceServing {
			t.Errorf("%s: %v, %v", id, current.Instance().Status, err)
		}
	}
}

func TestBalancerWithoutPermission(t *testing.T) {
	if production == nil {
		t.Skip("requires authentication")
	}
	c := production.Client(t, profile.ClientPort, profile.Register)
	if _, err := c.Balancer("web").Pick(t.Context()); !errors.Is(err, conclave.ErrPermissionDenied) {
		t.Errorf("got %v", err)
	}
}
