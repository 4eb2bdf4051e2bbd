package servertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Requests go to the instances that serve, by weight, and past one that nobody answers at.
func TestBalancer(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	s := open(t, c)
	counts := map[string]*atomic.Int64{}
	for id, weight := range map[string]int{"a": 1, "b": 9, "down": 5} {
		count := &atomic.Int64{}
		counts[id] = count
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			count.Add(1)
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %s", r.Host, body)
		}))
		t.Cleanup(web.Close)
		instance := conclave.Instance{Service: "web", ID: id, Address: web.Listener.Addr().String(), Weight: weight}
		if id == "down" {
			instance.Status = conclave.InstanceDown
		}
		if _, err := s.Register(ctx, instance); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Register(ctx, conclave.Instance{Service: "web", ID: "dead", Address: "127.0.0.1:1", Weight: 5}); err != nil {
		t.Fatal(err)
	}

	b := c.Balancer("web")
	client := http.Client{Transport: b.Transport(nil)}
	for range 200 {
		res, err := client.Post("http://web/users", "text/plain", io.NopCloser(strings.NewReader("ann")))
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if string(answer) != "web ann" {
			t.Fatalf("answer %q", answer)
		}
	}
	if a, b := counts["a"].Load(), counts["b"].Load(); a+b != 200 || a == 0 || b < 3*a || counts["down"].Load() > 0 {
		t.Errorf("%d to a, %d to b, %d to the one that is down", a, b, counts["down"].Load())
	}
	conn, err := b.DialContext(ctx, "tcp", "web:80")
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	if _, err := c.Balancer("nobody").Pick(ctx); !errors.Is(err, conclave.ErrNoInstance) {
		t.Errorf("a service without instances: %v", err)
	}
}

// An instance is down while its check fails, and nobody calls it then.
func TestKeepChecked(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var sick atomic.Bool
	asked := make(chan struct{})
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if sick.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		select {
		case asked <- struct{}{}:
		default:
		}
	}))
	defer web.Close()
	r, err := open(t, c).Register(ctx, conclave.Instance{Service: "web", ID: "1", Address: web.Listener.Addr().String(), Status: conclave.InstanceStarting})
	if err != nil {
		t.Fatal(err)
	}
	r.KeepChecked(10*time.Millisecond, conclave.CheckHTTP(web.URL))
	want := []conclave.InstanceStatus{conclave.InstanceServing, conclave.InstanceDown, conclave.InstanceServing}
	for update, err := range c.WatchInstances(ctx, "web") {
		if err != nil {
			t.Fatal(err)
		}
		if update.Instances[0].Status != want[0] {
			continue
		}
		if want = want[1:]; len(want) == 0 {
			break
		}
		sick.Store(want[0] == conclave.InstanceDown)
	}

	// An administrator drains it.
	if _, err := c.Service("web").Update(ctx, "1", conclave.SetStatus(conclave.InstanceDraining)); err != nil {
		t.Fatal(err)
	}
	for _, now := range []bool{true, false} {
		sick.Store(now)
		for range 5 {
			<-asked
		}
		for instance, err := range c.Instances(ctx, "web") {
			if err != nil || instance.Status != conclave.InstanceDraining {
				t.Errorf("it drains, and is %v, %v", instance.Status, err)
			}
		}
	}
}
