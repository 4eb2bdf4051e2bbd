// Package drill rehearses the manual's procedures in a simulation. They replace a cluster, lose writes or
// change its settings, which the checkers of a run's history cannot judge. So each drill is a script with
// a cluster of its own, whose nodes lose power at random points.
package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/script"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Drill is one procedure.
type Drill struct {
	Name string
	// Proves has the IDs of the guarantees that it checks. It must check all of them, and no other.
	Proves []string

	nodes int
	// production gives the cluster the certificates and settings of that profile.
	production bool
	// run starts the nodes. It must leave all of them running.
	run func(*site)
}

const (
	// timeout limits a drill, and patience one of its steps.
	timeout  = 8 * time.Minute
	patience = 90 * time.Second
	manual   = script.Manual
)

// ErrAbandoned means that a call which cannot be repeated has met a failover, so the next results are unknown.
var ErrAbandoned = errors.New("abandoned")

var errNoSuccess = fmt.Errorf("there was no success for %v", patience)

func unanswered(err error) bool {
	etcd, _ := errors.AsType[rpctypes.EtcdError](err)
	return errors.Is(err, conclave.ErrOutcomeUnknown) || errors.Is(err, conclave.ErrNoQuorum) || etcd.Code() == codes.Unavailable
}

// site is the cluster of a running drill. Its methods end the script on a failure.
type site struct {
	script.Checks
	*rig.Cluster
	ctx     context.Context
	rand    *rand.Rand
	dir     string
	profile *profile.Profile
	// root has every permission.
	root    *conclave.Client
	clients []io.Closer
}

// Run runs the drill in the simulation of a cluster, with its logs in dir. Every error is a finding, except
// for [ErrAbandoned].
func (d Drill) Run(ctx context.Context, beside *rig.Cluster, dir string, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s := &site{ctx: ctx, rand: r, dir: dir}
	var checked []string
	s.Passed = func(id string) { checked = append(checked, id) }
	err := script.Run(func() {
		if d.production {
			s.profile = must(profile.New(filepath.Join(dir, "certs")))
		}
		s.Cluster = must(beside.Sibling(d.Name, rig.Config{
			Dir: dir, Nodes: d.nodes, Profile: s.profile,
			Flags: []string{"--data-shards", "1", "--memory-limit", "256MiB", "--snapshot-count", "100"},
		}))
		s.OK(s.Network().SetDistance(oneOf(s, 0, time.Millisecond, 10*time.Millisecond)))
		s.root = s.dial()
		d.run(s)
		s.checkNodes()
		s.OK(script.CheckDeclared(d.Proves, checked))
	})
	if unanswered(err) && ctx.Err() == nil && !errors.Is(err, errNoSuccess) {
		err = errors.Join(cmp.Or(script.Run(s.checkProcesses), ErrAbandoned), err)
	}
	for _, c := range s.clients {
		_ = c.Close() // its sessions end with the cluster
	}
	if s.Cluster != nil {
		err = errors.Join(err, s.Close())
	}
	return err
}

// checkNodes requires a healthy cluster with equal replicas, and no unexpected exit, panic or quarantine.
func (s *site) checkNodes() {
	s.OK(s.Healthy(s.ctx))
	for _, h := range must(s.Hashes(s.ctx)) {
		s.Require(manual, h.Equal, "the replicas differ: %+v", h)
	}
	s.checkProcesses()
}

func (s *site) checkProcesses() {
	s.Equal(manual, "the processes that ended by themselves", s.Ends(), "[]")
	for _, n := range s.Nodes() {
		s.Equal(manual, "the panics and quarantines of "+n.Name(), append(must(n.Panics(1)), n.Quarantines()...), "[]")
	}
}

// must returns the result of a preparatory call.
func must[T any](result T, err error) T {
	script.Checks{}.OK(err)
	return result
}

// errOf returns only the error of a call.
func errOf[T any](_ T, err error) error { return err }

func oneOf[T any](s *site, choices ...T) T { return choices[s.rand.IntN(len(choices))] }

func (s *site) sleep(d time.Duration) {
	pause.For(s.ctx, d)
	s.OK(s.ctx.Err())
}

// retry repeats a call until it succeeds, as an operator would. An internal error is not repeated.
func (s *site) retry(call func() error) error {
	for deadline := time.Now().Add(patience); ; s.sleep(250 * time.Millisecond) {
		err := call()
		if e, ok := errors.AsType[*conclave.Error](err); err == nil || ok && e.Reason == "INTERNAL" {
			return err
		}
		if time.Now().After(deadline) {
			return errors.Join(err, errNoSuccess)
		}
	}
}

// await waits until a value prints like another.
func (s *site) await(guarantee, what string, got func() any, want any) {
	s.OK(s.retry(func() error { return script.Run(func() { s.Equal(guarantee, what, got(), want) }) }))
}

// dial returns a client that is closed after the drill.
func (s *site) dial(opts ...conclave.Option) *conclave.Client {
	c := must(s.Dial(s.ctx, append(opts, conclave.WithLogger(slog.New(slog.DiscardHandler)))...))
	s.clients = append(s.clients, c)
	return c
}

// at is dial for one node.
func (s *site) at(n *rig.Node, opts ...conclave.Option) *conclave.Client {
	c := must(s.DialNode(s.ctx, n, append(opts, conclave.WithLogger(slog.New(slog.DiscardHandler)))...))
	s.clients = append(s.clients, c)
	return c
}

// request makes an HTTP request with a form, and returns the status and the body. It may be made on any goroutine.
func (s *site) request(method, url, form string) (status int, body string) {
	transport := &http.Transport{DisableKeepAlives: true}
	if s.profile != nil {
		transport.TLSClientConfig = s.profile.TLS()
	}
	req, err := http.NewRequestWithContext(s.ctx, method, url, strings.NewReader(form))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := (&http.Client{Transport: transport, Timeout: patience}).Do(req)
	if err != nil {
		return 0, err.Error()
	}
	text, err := io.ReadAll(res.Body)
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(text)
}
