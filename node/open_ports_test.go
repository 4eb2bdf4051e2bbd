package node_test

import (
	"crypto/rand"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/openports"
	"github.com/conclavehq/conclave/node"
	conclave "github.com/conclavehq/conclave/sdk"
)

// networked listens on loopback, but tells the node that it has a network address.
type networked struct{ net.Listener }

func (l networked) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4zero, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

// exposed is a node whose client port or peer port is on the network.
type exposed struct {
	*testing.T
	settings       config.Server
	clients, peers bool
	node           *node.Node
	url            string
}

// start returns why the node did not become ready.
func (e *exposed) start(policy openports.Policy) error {
	clients, peers := listen(e.T), listen(e.T)
	e.url, e.settings.OpenPorts, e.settings.ListenEtcdURLs = "http://"+clients.Addr().String(), policy, ""
	if e.clients {
		clients = networked{clients}
	}
	if e.peers {
		peers = networked{peers}
	}
	n, err := node.Start(e.Context(), node.Options{Settings: e.settings, ClientListeners: []net.Listener{clients}, PeerListener: peers, Log: zerolog.Nop()})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- n.Wait(e.Context()) }()
	select {
	case <-n.Ready():
		e.node = n
		e.Cleanup(func() { <-ended })
		return nil
	case err := <-ended:
		return err
	case <-time.After(30 * time.Second):
		return errors.New("the node neither serves nor ends")
	}
}

func (e *exposed) stop() { testkit.Must(e, e.node.Stop(e.Context())) }

func (e *exposed) dial(opts ...conclave.Option) *conclave.Client {
	c := testkit.Value(conclave.Dial(e.Context(), []string{e.url}, opts...))(e)
	e.Cleanup(func() { _ = c.Close() })
	return c
}

func (e *exposed) enableAuth() error {
	c := e.dial()
	_ = c.AddUser(e.Context(), "root", "secret") // it may exist
	return c.EnableAuth(e.Context())
}

func (e *exposed) wantRejected(what string, err error, port string) {
	e.Helper()
	if err == nil || !strings.Contains(err.Error(), port) || !strings.Contains(err.Error(), openports.Variable+"=yes") {
		e.Fatalf("%s: got %v, want a rejection that names %q and the variable", what, err, port)
	}
}

func (e *exposed) warnings(opts ...conclave.Option) string {
	return strings.Join(testkit.Value(e.dial(opts...).ClusterView(e.Context()))(e).Warnings, "\n")
}

var asRoot = conclave.WithUser("root", "secret")

// Promise A4.
func TestOpenClientPort(t *testing.T) {
	t.Parallel()
	e := &exposed{T: t, settings: settings(t), clients: true}
	e.wantRejected("a new node", e.start(openports.Forbidden), "--auth-required")
	testkit.Must(t, e.start(openports.Allowed))
	if got := e.warnings(); !strings.Contains(got, "full access at http://0.0.0.0:") {
		t.Errorf("the status does not name the port: %q", got)
	}
	e.stop()
	e.wantRejected("a node with data", e.start(openports.Forbidden), "--auth-required")

	testkit.Must(t, e.start(openports.Allowed))
	testkit.Must(t, e.enableAuth())
	e.stop()
	testkit.Must(t, e.start(openports.Forbidden))
	e.wantRejected("auth disable", e.dial(asRoot).DisableAuth(t.Context()), "--auth-required")
	if got := e.warnings(asRoot); got != "" {
		t.Errorf("the status of a closed node has %q", got)
	}
}

// Promise A4.
func TestOpenPeerPort(t *testing.T) {
	t.Parallel()
	e := &exposed{T: t, settings: settings(t), clients: true, peers: true}
	e.wantRejected("a new node", e.start(openports.Forbidden), "peer port")
	testkit.Must(t, e.start(openports.WithoutAuthentication))
	e.wantRejected("auth enable", e.enableAuth(), "peer port")
	e.stop()

	testkit.Must(t, e.start(openports.Allowed))
	testkit.Must(t, e.enableAuth())
	if got := e.warnings(asRoot); strings.Count(got, "http://") != 1 {
		t.Errorf("the status does not name the peer port alone: %q", got)
	}
	e.stop()
	e.wantRejected("a node with users", e.start(openports.WithoutAuthentication), "peer port")
}

// Promise A4.
func TestPeerAutoTLSNeedsASecretToken(t *testing.T) {
	t.Parallel()
	e := &exposed{T: t, settings: settings(t), peers: true}
	s := &e.settings
	s.TLS.PeerAutoTLS = true
	s.ListenPeerURLs, s.InitialAdvertisePeerURLs, s.InitialCluster = "https://127.0.0.1:0", "https://127.0.0.1:1", "default=https://127.0.0.1:1"
	e.wantRejected("the default token", e.start(openports.Forbidden), "peer port")
	for _, label := range []string{"etcd-cluster-1", "etcd-cluster-production", "my-etcd-token", "${INITIAL_CLUSTER_TOKEN}", "$(openssl rand -hex 16)"} {
		s.InitialClusterToken = label
		e.wantRejected(label, e.start(openports.Forbidden), "20 random characters")
	}
	s.InitialClusterToken = rand.Text()
	testkit.Must(t, e.start(openports.Forbidden))
}
