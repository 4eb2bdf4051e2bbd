// Package conclavetest runs real Conclave nodes for a test, in temporary directories and
// on free ports, until the test ends. The test can let time pass without waiting, stop
// and kill nodes, and cut off clients.
//
//	srv := conclavetest.Start(t) // or StartCluster(t, 3)
//	c := srv.Client(t)
//	...
//	srv.Elapse(t, time.Hour) // living sessions go on, others end, jobs become due
//	srv.Kill(t)
//	srv.Start(t) // with its data, at the same endpoints
package conclavetest

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

// startTimeout allows for a busy machine.
const startTimeout = time.Minute

// Server is a node, or several that form a cluster, which live as long as their test.
type Server struct {
	cluster *cluster
	nodes   []*node
}

// Start starts a node and stops it when the test ends. The test fails if the node
// does not start.
func Start(t testing.TB) *Server {
	t.Helper()
	return start(t, "http", "default")
}

// StartTLS is Start with an https endpoint, whose certificate is made for the test.
// Client trusts it; for other clients, see TLS.
func StartTLS(t testing.TB) *Server {
	t.Helper()
	return start(t, "https", "default")
}

// StartCluster is Start for a cluster of n nodes. It goes on while a majority of them
// runs.
func StartCluster(t testing.TB, n int) *Server {
	t.Helper()
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf("n%d", i+1))
	}
	return start(t, "http", names...)
}

func start(t testing.TB, scheme string, names ...string) *Server {
	t.Helper()
	s := &Server{cluster: &cluster{paths: make(map[string]func() bool)}}
	addresses := testport.Addresses(2 * len(names)) // which stay free while a node is down
	var members []string
	for i, name := range names {
		peer := "http://" + addresses[2*i+1]
		members = append(members, name+"="+peer)
		s.nodes = append(s.nodes, &node{endpoint: scheme + "://" + addresses[2*i], config: embed.Config{
			Dir: t.TempDir(), Name: name, PeerURL: peer, ClientTLS: embed.TLS{Auto: scheme == "https"}, Clock: &s.cluster.clock,
		}})
	}
	token := rand.Text() // for an ID that no other cluster of this process has
	for _, n := range s.nodes {
		s.cluster.addPath(n.endpoint, n.runs)
		n.config.ClientURL, n.config.InitialCluster, n.config.ClusterToken = n.endpoint, strings.Join(members, ","), token
	}
	t.Cleanup(sandbox.Enter(s.cluster.owns))
	t.Cleanup(func() { s.Stop(t) })
	s.Start(t)
	if scheme == "https" {
		var err error
		cert := filepath.Join(s.nodes[0].config.Dir, "fixtures", "client", "cert.pem")
		if s.cluster.tls, err = secure.ForClient(secure.Files{CA: cert}, secure.Files{}); err != nil {
			t.Fatalf("conclavetest: %v", err)
		}
	}
	s.cluster.identify(t, s)
	sessions.MarkTemporary(s.cluster.id)
	return s
}

// Endpoints returns the URLs for conclave.Dial and for `conclave --endpoints`. They stay
// the same when a node starts again.
func (s *Server) Endpoints() []string {
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, n.endpoint)
	}
	return urls
}

// TLS returns the configuration for clients of a server that StartTLS started, nil
// for others.
func (s *Server) TLS() *tls.Config { return s.cluster.tls.Clone() }

// Client returns a client of the server, which is closed when the test ends.
func (s *Server) Client(t testing.TB, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	return s.cluster.client(t, s.Endpoints(), opts)
}

// Advance moves the server's log clock forward by d: leases that were not renewed
// end, delayed jobs become ready, waits time out. Clients keep their own time: a
// session in this process that should survive must renew in between, and one that
// should be lost is lost on the server first. Elapse is for tests whose sessions live on.
func (s *Server) Advance(d time.Duration) {
	for _, n := range s.nodes {
		if n := n.current(); n != nil {
			n.AdvanceClock(d)
		}
	}
}

// cluster is what all nodes share.
type cluster struct {
	tls      *tls.Config
	id       uint64
	clock    embed.Clock
	elapsing sync.Mutex // held by Elapse

	mu sync.Mutex // protects paths
	// paths tells for each endpoint whether it leads to a node that runs.
	paths map[string]func() bool
}

func (c *cluster) addPath(endpoint string, open func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paths[endpoint] = open
}

// owns reports whether all endpoints lead to this cluster.
func (c *cluster) owns(endpoints []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.ContainsFunc(endpoints, func(endpoint string) bool { return c.paths[endpoint] == nil })
}

// reaches reports whether a client with these endpoints may reach a node.
func (c *cluster) reaches(endpoints []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(endpoints, func(endpoint string) bool {
		open, known := c.paths[endpoint]
		return !known || open()
	})
}

// serves reports whether a client with these endpoints certainly reaches a node.
func (c *cluster) serves(endpoints []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(endpoints, func(endpoint string) bool {
		open := c.paths[endpoint]
		return open != nil && open()
	})
}

// identify finds out the cluster's ID.
func (c *cluster) identify(t testing.TB, s *Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	client := c.client(t, s.Endpoints(), nil)
	defer client.Close()
	var err error
	if c.id, _, err = client.Members(ctx); err != nil {
		t.Fatalf("conclavetest: %v", err)
	}
}

func (c *cluster) client(t testing.TB, endpoints []string, opts []conclave.Option) *conclave.Client {
	t.Helper()
	if c.tls != nil {
		opts = append([]conclave.Option{conclave.WithTLS(c.tls.Clone())}, opts...)
	}
	opts = append([]conclave.Option{conclave.WithNamespace("")}, opts...) // CONCLAVE_NAMESPACE is of another cluster
	client, err := conclave.Dial(context.Background(), endpoints, opts...)
	if err != nil {
		t.Fatalf("conclavetest: %v", err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}
