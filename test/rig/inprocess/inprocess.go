// Package inprocess starts clusters in the test's process, with the real state machine and without an API.
package inprocess

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/store"
)

// timeout limits the start of a node, and then the wait until it is ready.
const timeout = 30 * time.Second

// Node is a node that may be stopped and started again. It ends with the test.
type Node struct {
	// Cluster is the latest run, and nil before the first.
	*cluster.Cluster
	// Config applies to the next start.
	Config cluster.Config
	// Address is where it listens for peers, unless Config has listeners.
	Address string
	// Fatal receives the error for which it must stop.
	Fatal chan error

	t testing.TB
}

// NewNode configures a node with its own peer port and a directory in dir. It takes all other settings from base.
func NewNode(t testing.TB, base cluster.Config, dir, name string) Node {
	listener, fatal := testport.Listen(t), make(chan error, 1)
	base.Name, base.Dir, base.ClientURLs = name, filepath.Join(dir, name), []string{"http://" + name}
	base.PeerListeners, base.Fatal = []net.Listener{listener}, func(err error) { fatal <- err }
	return Node{Config: base, Address: listener.Addr().String(), Fatal: fatal, t: t}
}

// Prepare configures the nodes of a new cluster, named a, b, c and so on.
func Prepare(t testing.TB, size int) []Node {
	base := cluster.Config{
		InitialCluster: make([]api.Peer, size), NewMachine: NewMachine, JournalRetention: time.Hour, Log: Log(),
		Tick: 5 * time.Millisecond, HeartbeatTicks: 4, ElectionTicks: 40,
	}
	nodes, dir := make([]Node, size), t.TempDir()
	for i := range nodes {
		nodes[i] = NewNode(t, base, dir, string(rune('a'+i)))
		base.InitialCluster[i] = api.Peer{Name: nodes[i].Config.Name, URL: nodes[i].PeerURL()}
	}
	return nodes
}

// PeerURL returns Address as a URL.
func (n *Node) PeerURL() string { return "http://" + n.Address }

// TryStart starts the node, and does not wait until it is ready.
func (n *Node) TryStart() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if n.Config.PeerListeners == nil {
		listener, err := net.Listen("tcp", n.Address)
		if err != nil {
			return err
		}
		n.Config.PeerListeners = []net.Listener{listener}
	}
	c, err := cluster.Start(ctx, n.Config)
	n.Config.PeerListeners = nil // it closes them
	if err != nil {
		return err
	}
	n.Cluster = c
	n.t.Cleanup(func() { n.Kill() })
	return nil
}

// WaitReady fails the test unless the node becomes ready.
func (n *Node) WaitReady() {
	n.t.Helper()
	select {
	case <-n.Ready():
	case err := <-n.Fatal:
		n.t.Fatalf("node %s must stop: %v", n.Config.Name, err)
	case <-testkit.Within(n.t, timeout).Done():
		n.t.Fatalf("node %s is not ready: %+v", n.Config.Name, n.Status())
	}
}

// StartAll starts nodes in parallel, and waits until they are ready.
func StartAll(t testing.TB, nodes ...*Node) {
	t.Helper()
	var starts sync.WaitGroup
	for _, n := range nodes {
		starts.Go(func() {
			if err := n.TryStart(); err != nil {
				t.Errorf("node %s does not start: %v", n.Config.Name, err)
			}
		})
	}
	if starts.Wait(); t.Failed() {
		t.FailNow()
	}
	for _, n := range nodes {
		n.WaitReady()
	}
}

// Start starts a cluster with one node for each client URL. A node that must stop fails the test.
func Start(t testing.TB, clientURLs ...string) (started []*cluster.Cluster) {
	t.Helper()
	var nodes []*Node
	for i, n := range Prepare(t, len(clientURLs)) {
		n.Config.ClientURLs, n.Config.Fatal = []string{clientURLs[i]}, func(err error) { t.Error(err) }
		nodes = append(nodes, &n)
	}
	StartAll(t, nodes...)
	for _, n := range nodes {
		started = append(started, n.Cluster)
	}
	return started
}

// Alone starts a cluster of one node.
func Alone(t testing.TB) *cluster.Cluster {
	t.Helper()
	return Start(t, "http://127.0.0.1:0")[0]
}

// NewMachine returns the real state machine.
func NewMachine(c cluster.MachineConfig) cluster.Machine {
	return statemachine.New(statemachine.Config{
		Shard: c.Shard, Replica: c.Replica, Dir: c.Dir, Existing: c.Existing, Results: c.Results, Journal: c.Journal, Log: c.Log,
		Store: store.Options{Damaged: c.Damaged},
	})
}

// Log returns the nodes' logger, which prints only if CONCLAVE_TEST_LOG is set.
func Log() zerolog.Logger {
	if os.Getenv("CONCLAVE_TEST_LOG") == "" {
		return zerolog.Nop()
	}
	return zerolog.New(os.Stderr).With().Timestamp().Logger()
}
