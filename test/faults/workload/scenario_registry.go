package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var registryScenarios = []Scenario{
	{Name: "instance", Workload: history.RecipeScenarios, Proves: []string{"G1", "G2", "G3", "G4", "G5", "G6"}, run: instanceChanges},
	{Name: "health", Workload: history.RecipeScenarios, Proves: []string{"G7"}, run: healthChecks},
	{Name: "balancer", Workload: history.RecipeScenarios, Proves: []string{"G8", "G9"}, run: balancing},
}

// onlyInstance returns the instance of the service web.
func (t *trial) onlyInstance() conclave.Instance {
	all := collect(t.sdk.Service("web").Instances(t.ctx))
	t.Equal(manual, "the number of instances", len(all), 1)
	return all[0]
}

func instanceChanges(t *trial) {
	ctx, s, admin := t.ctx, t.session("owner"), t.sdk.Service("web")
	updates := subscribe(t, t.sdk.WatchInstanceChanges(ctx, "web"))
	updates()
	// change is called after each one, so an update has no other.
	change := func() conclave.InstanceChange {
		now, u := t.revision(), updates()
		for u.Snapshot && u.Revision < now { // after a reconnect
			u = updates()
		}
		if u.Snapshot && len(u.Changes) == 0 {
			return conclave.InstanceChange{Removed: true}
		}
		t.Equal("G3", "the changes in an update", len(u.Changes), 1)
		t.Equal("G3", "the revision of an update", u.Revision, now)
		return u.Changes[0]
	}
	web := conclave.Instance{Service: "web", ID: "1", Address: "127.0.0.1:80", Metadata: map[string]string{"a": "1"}}
	r := must(s.Register(ctx, web))
	created := change().Instance.Created
	t.Rejected("G2", "the ID of another session", errOf(t.session("other").Register(ctx, web)), conclave.ErrInstanceExists)
	t.OK(r.Update(ctx, conclave.SetWeight(5), conclave.SetMetadata(map[string]string{"b": "2"})))
	updated := change().Instance
	t.Equal("G5", "the weight and the metadata", fmt.Sprint(updated.Weight, updated.Metadata), "5 map[a:1 b:2]")
	t.OK(r.Update(ctx, conclave.SetWeight(5)))
	t.Equal("G5", "the revision after an update without a change", t.revision(), updated.Modified)

	must(admin.Update(ctx, "1", conclave.SetStatus(conclave.InstanceDraining)))
	change()
	t.OK(r.Update(ctx, conclave.SetStatus(conclave.InstanceServing), conclave.SetWeight(6)))
	t.Equal("G6", "the status after the instance's own update", change().Instance.Status, conclave.InstanceDraining)
	r = must(s.Register(ctx, web))
	again := change().Instance
	t.Equal("G6", "the status after another registration", again.Status, conclave.InstanceDraining)
	t.Equal("G2", "the weight and the metadata after it", fmt.Sprint(again.Weight, again.Metadata), "1 map[a:1]")
	t.Equal("G4", "the create revision after it", again.Created, created)
	t.OK(r.Update(ctx, conclave.SetStatus(conclave.InstanceServing), conclave.SetWeight(7)))
	t.Equal("G6", "the status after an update of that registration", change().Instance.Status, conclave.InstanceDraining)
	t.Equal(manual, "the serving instances", must(admin.Info(ctx)).Serving, 0)

	registered := r.Context()
	t.OK(admin.Deregister(ctx, "1"))
	t.Require("G3", change().Removed, "a deregistration is not reported as a removal")
	t.Rejected(manual, "the context of a removed instance", t.cause(registered), conclave.ErrLost)
	must(s.Register(ctx, web))
	t.Require("G4", change().Instance.Created > created, "the create revision has outlasted a removal")
	must(t.sdk.RevokeLease(ctx, s.ID(), ""))
	t.Equal("G1", "the services after the session", len(collect(t.sdk.Services(ctx, ""))), 0)
	t.Require("G3", change().Removed, "the end of the session is not reported as a removal")
}

// webServer is a registered HTTP server that responds with its ID.
type webServer struct {
	*httptest.Server
	*conclave.Registration
	// failing makes /health fail, and hanging makes it block.
	failing, hanging atomic.Bool
}

// serveWeb starts an instance. It counts the requests for /drop, and closes their connections.
func (t *trial) serveWeb(s *conclave.Session, id string, dropped *atomic.Int32) *webServer {
	w := &webServer{}
	w.Server = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == "/drop":
			dropped.Add(1)
			panic(http.ErrAbortHandler)
		case w.hanging.Load():
			<-req.Context().Done()
		case w.failing.Load():
			out.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(out, id) // the client notices a failure
	}))
	t.cleanup(func(context.Context) { w.Close() })
	w.Registration = must(s.Register(t.ctx, conclave.Instance{Service: "web", ID: id, Address: w.Listener.Addr().String()}))
	return w
}

func healthChecks(t *trial) {
	const every = 300 * time.Millisecond
	w := t.serveWeb(t.session("web"), "a", nil)
	var checks atomic.Int32
	probe, before := conclave.CheckHTTP(w.URL+"/health"), t.revision()
	w.KeepChecked(every, func(ctx context.Context) error {
		if n := checks.Add(1); n == 2 || n == 4 {
			panic("a single failure")
		}
		return probe(ctx)
	})
	t.until(func() bool { return checks.Load() > 5 })
	t.Equal("G7", "the revision after failures that were not consecutive", t.revision(), before)
	await := func(want conclave.InstanceStatus) {
		t.eventually("G7", "the status "+want.String(), func() bool { return t.onlyInstance().Status == want })
	}
	defect := []*atomic.Bool{&w.failing, &w.hanging}[t.rand.IntN(2)]
	defect.Store(true)
	await(conclave.InstanceDown)
	defect.Store(false)
	await(conclave.InstanceServing)
	must(t.sdk.UpdateInstance(t.ctx, "web", "a", conclave.SetStatus(conclave.InstanceWarning)))
	await(conclave.InstanceServing)
	t.OK(w.Drain(t.ctx))
	defect.Store(true)
	t.sleep(4 * every)
	t.Equal("G7", "the status of a drained instance that fails", t.onlyInstance().Status, conclave.InstanceDraining)
}

// balancing replaces the instances of a service one by one. A balancer learns of changes in order, so it
// knows that the old instance is out of service once it has used the new one.
func balancing(t *trial) {
	ctx, s, balancer := t.ctx, t.session("web"), t.sdk.Balancer("web")
	base := &http.Transport{}
	perRequest := &http.Client{Transport: balancer.Transport(base)}
	perConnection := &http.Client{Transport: &http.Transport{DialContext: balancer.DialContext}}
	defer base.CloseIdleConnections()
	defer perConnection.CloseIdleConnections()
	send := func(c *http.Client, method, path string) (string, error) {
		res, err := c.Do(must(http.NewRequestWithContext(ctx, method, "http://web"+path, strings.NewReader("body"))))
		if err != nil {
			return "", err
		}
		id, err := io.ReadAll(res.Body)
		return string(id), errors.Join(err, res.Body.Close())
	}
	get := func(c *http.Client) string {
		id, err := send(c, http.MethodGet, "/")
		if err != nil { // a passed check would linger
			t.Accepted("G9", "a request", err)
		}
		return id
	}
	var dropped atomic.Int32
	start := func(id string) *webServer {
		w := t.serveWeb(s, id, &dropped)
		t.eventually("G9", "a request at the new instance", func() bool {
			return slices.ContainsFunc(make([]int, 8), func(int) bool { return get(perRequest) == id })
		})
		return w
	}
	old := start("a")
	get(perConnection)
	start("b")
	switch t.rand.IntN(4) {
	case 0:
		t.OK(old.Drain(ctx))
	case 1:
		t.OK(old.Update(ctx, conclave.SetWeight(0)))
	case 2:
		t.OK(old.Update(ctx, conclave.SetStatus(conclave.InstanceDown)))
	default:
		t.OK(old.Deregister(ctx))
	}
	crashing := start("c")
	served := func() (ids string) {
		for range 8 {
			ids += get(perRequest) + get(perConnection)
		}
		return ids
	}
	ids := served()
	t.Require("G8", !strings.Contains(ids, "a"), "the instance a is out of service, but the requests went to %s", ids)
	crashing.Close()
	t.Equal("G8", "the instances that respond beside an unreachable one", served(), strings.Repeat("b", 16))
	for _, id := range []string{"d", "e", "f", "g"} {
		start(id)
	}
	_, err := send(perRequest, http.MethodPost, "/drop")
	t.Require("G8", err != nil && dropped.Load() == 1, "a POST arrived %d times: %v", dropped.Load(), err)
	dropped.Store(0)
	_, err = send(perRequest, http.MethodGet, "/drop")
	t.Require("G8", err != nil && dropped.Load() <= 3, "a GET arrived %d times: %v", dropped.Load(), err)
}
