// Package inprocess starts clusters in the test's process, with the real state machine and without an API.
package inprocess

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/statemachine"
)

// Start starts a cluster of nodes named a, b, c and so on, each of which advertises one of the client URLs.
// It returns when all are ready. They stop when the test ends.
func Start(t testing.TB, clientURLs ...string) []*cluster.Cluster {
	t.Helper()
	var peers []api.Peer
	var listeners []net.Listener
	for i := range clientURLs {
		listeners = append(listeners, Listen(t))
		peers = append(peers, api.Peer{Name: string(rune('a' + i)), URL: "http://" + listeners[i].Addr().String()})
	}
	ctx := testkit.Within(t, time.Minute)
	var nodes []*cluster.Cluster
	for i, peer := range peers {
		c, err := cluster.Start(ctx, cluster.Config{
			Name: peer.Name, Dir: t.TempDir(), NewMachine: newMachine,
			PeerListeners: []net.Listener{listeners[i]}, InitialCluster: peers, ClientURLs: []string{clientURLs[i]},
			Tick: 5 * time.Millisecond, HeartbeatTicks: 4, ElectionTicks: 40,
			Fatal: func(err error) { t.Error(err) },
			Log:   zerolog.Nop(),
		})
		testkit.Must(t, err)
		t.Cleanup(func() { _ = c.Stop(context.Background()) })
		nodes = append(nodes, c)
	}
	for i, c := range nodes {
		select {
		case <-c.Ready():
		case <-ctx.Done():
			t.Fatalf("node %s is not ready", peers[i].Name)
		}
	}
	return nodes
}

// Alone starts a cluster of one node.
func Alone(t testing.TB) *cluster.Cluster {
	t.Helper()
	return Start(t, "http://127.0.0.1:0")[0]
}

// Listen listens on a free loopback port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	return testkit.Value(net.Listen("tcp", "127.0.0.1:0"))(t)
}

func newMachine(c cluster.MachineConfig) cluster.Machine {
	return statemachine.New(statemachine.Config{Shard: c.Shard, Replica: c.Replica, Dir: c.Dir, Existing: c.Existing, Results: c.Results, Log: c.Log})
}
