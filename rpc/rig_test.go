package rpc_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/test/rig/inprocess"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

func TestMain(m *testing.M) { simtest.Each(m, func() { os.Exit(m.Run()) }) }

// patience is how long anything in these tests may take.
const patience = time.Minute

// site is a server that listens, and a client for it.
type site struct {
	t        *testing.T
	url      string
	node     *cluster.Cluster
	server   *rpc.Server
	registry *prometheus.Registry
	client   *http.Client
	web      *http.Server
	// conn, if set, is the share of the budget for all connections.
	conn atomic.Pointer[budget.Conn]
	// token, if set, authenticates the requests of post.
	token string
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := serve(t, inprocess.Alone(t))
	// All shards have to have a leader, which takes a moment longer.
	s.until("ClusterService/GetStatus", `{}`, func(status map[string]any) bool { return status["problems"] == nil })
	return s
}

// serve lets a server answer on a port of its own.
func serve(t *testing.T, n *cluster.Cluster) *site { return serveWithin(t, n, nil) }

// serveWithin does so within a budget.
func serveWithin(t *testing.T, n *cluster.Cluster, shares *budget.Node) *site {
	t.Helper()
	return serveConfig(t, n, rpc.Config{Budget: shares})
}

// serveConfig does so with a configuration, to which it adds the version, the registry and, unless it has one, a guard.
func serveConfig(t *testing.T, n *cluster.Cluster, config rpc.Config) *site {
	t.Helper()
	s := &site{t: t, node: n, registry: prometheus.NewRegistry()}
	config.Version, config.Registry = "v0-test", s.registry
	if config.Rights == nil {
		config.Rights = newGuard(t, n)
	}
	s.server = rpc.New(config)
	listener := testport.Listen(t)
	s.url = "http://" + listener.Addr().String()
	handler := s.server.Handler()
	web := rpc.HTTPServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r.WithContext(budget.WithConn(r.Context(), s.conn.Load())))
	}))
	s.web = web
	done := make(chan struct{})
	go func() {
		_ = web.Serve(listener)
		close(done)
	}()
	s.client = &http.Client{Transport: &http.Transport{}}
	t.Cleanup(func() {
		s.server.Drain()
		s.client.CloseIdleConnections()
		_ = web.Close()
		<-done
	})
	return s
}

// post sends JSON as curl does and returns the answer as compact JSON.
func (s *site) post(method, body string) (int, string) {
	s.t.Helper()
	req, err := http.NewRequest(http.MethodPost, s.url+"/conclave.v1."+method, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	return s.do(req)
}

func (s *site) do(req *http.Request) (int, string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	res, err := s.client.Do(req.WithContext(ctx))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, body); err != nil {
		return res.StatusCode, string(body)
	}
	return res.StatusCode, compact.String()
}

// ok posts what has to succeed and returns the answer's fields.
func (s *site) ok(method, body string) map[string]any {
	s.t.Helper()
	code, answer := s.post(method, body)
	if code != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, body, code, answer)
	}
	fields := map[string]any{}
	if err := json.Unmarshal([]byte(answer), &fields); err != nil {
		s.t.Fatal(err)
	}
	return fields
}

// later posts what has to succeed while the test goes on.
func (s *site) later(method, body string) <-chan map[string]any {
	answer := make(chan map[string]any, 1)
	go func() {
		defer close(answer)
		answer <- s.ok(method, body)
	}()
	return answer
}

// refused posts what has to fail for a reason and returns the error's detail.
func (s *site) refused(method, body, code, reason string) map[string]any {
	s.t.Helper()
	_, answer := s.post(method, body)
	var failed struct {
		Code    string
		Message string
		Details []struct {
			Type  string
			Debug map[string]any
		}
	}
	if err := json.Unmarshal([]byte(answer), &failed); err != nil {
		s.t.Fatal(err)
	}
	if failed.Code != code || len(failed.Details) != 1 || failed.Details[0].Debug["reason"] != "ERROR_REASON_"+reason {
		s.t.Fatalf("%s %s: %s, want %s for %s", method, body, answer, code, reason)
	}
	return failed.Details[0].Debug
}

// want posts what has to give exactly this answer.
func (s *site) want(method, body, want string) {
	s.t.Helper()
	if code, answer := s.post(method, body); code != http.StatusOK || answer != want {
		s.t.Errorf("%s %s:\n got %d %s\nwant 200 %s", method, body, code, answer, want)
	}
}

// until posts until the answer is as it should be.
func (s *site) until(method, body string, done func(map[string]any) bool) {
	s.t.Helper()
	testkit.Until(s.t, patience, "the response to "+method+" "+body, func() bool { return done(s.ok(method, body)) })
}

// revision is that of the default namespace, plus more.
func (s *site) revision(more int64) string {
	s.t.Helper()
	at, err := strconv.ParseInt(s.ok("KVService/Get", `{"key":"any"}`)["revision"].(string), 10, 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return strconv.FormatInt(at+more, 10)
}
