package holds

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const (
	// previousRelease is the commit of 0.6.0.
	previousRelease = "27a87827"
	// ttl is for sessions that must be renewed during a test.
	ttl = 4500 * time.Millisecond
)

// clusters are shared by all tests, by binary.
var clusters sync.Map // of string to func() (*profile.Cluster, error)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "32") // a default: the tests mostly wait
	code := m.Run()
	for _, start := range clusters.Range {
		if c, err := start.(func() (*profile.Cluster, error))(); err == nil {
			if err := c.Close(); err != nil {
				fmt.Fprintln(os.Stderr, err)
				code = 1
			}
		}
	}
	os.Exit(code)
}

// rig is one test's view of a shared cluster.
type rig struct {
	*profile.Cluster
	t    *testing.T
	ctx  context.Context
	port profile.Port
	name string // of the test's resources
}

var rigs atomic.Int32

// newRig makes the test parallel. Tests alternate between the client ports.
func newRig(t *testing.T, previous bool) *rig {
	if testing.Short() {
		t.Skip("starts processes")
	}
	r := &rig{t: t, port: profile.Ports()[rigs.Add(1)%2], name: rand.Text()}
	var cfg profile.Config
	if previous {
		cfg.Binary = launch.Release(t, previousRelease)
	}
	start, _ := clusters.LoadOrStore(cfg.Binary, sync.OnceValues(func() (*profile.Cluster, error) { return profile.Start(cfg) }))
	var err error
	r.Cluster, err = start.(func() (*profile.Cluster, error))()
	testkit.Must(r.t, err)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	t.Cleanup(cancel)
	r.ctx = ctx
	return r
}

// client returns a client with the smallest role for a task.
func (r *rig) client(task profile.Task, opts ...conclave.Option) *conclave.Client {
	r.t.Helper()
	user, err := r.User(r.ctx, task)
	testkit.Must(r.t, err)
	c, err := r.Dial(r.ctx, r.port, user, opts...)
	testkit.Must(r.t, err)
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (r *rig) session(c *conclave.Client, ttl time.Duration) *conclave.Session {
	r.t.Helper()
	s, err := c.NewSession(r.ctx, conclave.WithTTL(ttl))
	testkit.Must(r.t, err)
	return s
}

// await waits until a channel is closed or has a value.
func await[T any](r *rig, what string, c <-chan T) (value T) {
	r.t.Helper()
	select {
	case value = <-c:
	case <-r.ctx.Done():
		r.t.Fatalf("timed out waiting for %s", what)
	}
	return value
}

// renewed waits until a session's hold-until has been extended.
func (r *rig) renewed(s *conclave.Session) {
	r.t.Helper()
	before := time.Now().Add(s.Remaining())
	testkit.Until(r.t, launch.Patience, "a renewal", func() bool {
		testkit.Must(r.t, context.Cause(s.Context()))
		return time.Now().Add(s.Remaining()).Sub(before) > s.TTL()/10
	})
}

// waiting waits until the rig's mutex has n waiters.
func (r *rig) waiting(n int) {
	r.t.Helper()
	testkit.Until(r.t, launch.Patience, "the waiters", func() bool {
		info, err := r.Root.GetMutex(r.ctx, r.name)
		return err == nil && info.Waiting == int64(n)
	})
}

// send passes a request on to its node.
type send = func() (*http.Response, error)

// interceptor decides the fate of each request, by the name of its method.
type interceptor func(method string, pass send) (*http.Response, error)

type transport struct {
	inner     *http.Transport
	intercept interceptor
}

func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	method := path.Base(req.URL.Path)
	if method == "WatchLease" {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	if t.intercept == nil {
		return t.inner.RoundTrip(req)
	}
	return t.intercept(method, func() (*http.Response, error) { return t.inner.RoundTrip(req) })
}

// streamless returns a client whose loss streams hang. If intercept is not nil, every call is a
// separate request that goes through it.
func (r *rig) streamless(task profile.Task, intercept interceptor, opts ...conclave.Option) *conclave.Client {
	inner := &http.Transport{TLSClientConfig: r.TLS(), ForceAttemptHTTP2: true}
	r.t.Cleanup(inner.CloseIdleConnections)
	if intercept != nil {
		opts = append(opts, conclave.WithoutPipeline())
	}
	return r.client(task, append(opts, conclave.WithHTTPClient(&http.Client{Transport: transport{inner, intercept}}))...)
}

// stall holds back the first successful response of a method.
type stall struct {
	method  string
	used    atomic.Bool
	arrived chan struct{}
	// outcome takes nil to deliver the response, or the error that replaces it.
	outcome chan error
	done    <-chan struct{}
}

func (r *rig) stall(method string) *stall {
	return &stall{method: method, arrived: make(chan struct{}), outcome: make(chan error, 1), done: r.ctx.Done()}
}

func (s *stall) intercept(method string, pass send) (*http.Response, error) {
	res, err := pass()
	if err != nil || method != s.method || res.StatusCode != http.StatusOK || s.used.Swap(true) {
		return res, err
	}
	close(s.arrived)
	select {
	case err = <-s.outcome:
	case <-s.done:
	}
	if err != nil {
		_ = res.Body.Close()
		return nil, err
	}
	return res, nil
}

// async runs a function in the background and returns its result.
func async(run func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	return result
}
