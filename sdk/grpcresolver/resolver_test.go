package grpcresolver_test

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/grpcresolver"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// serve starts a gRPC server and registers it as an instance of web.
func serve(t *testing.T, s *conclave.Session, status conclave.InstanceStatus) (string, *conclave.Registration) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	server := grpc.NewServer()
	healthv1.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(l) }() // ends with Stop
	t.Cleanup(server.Stop)
	address := l.Addr().String()
	r, err := s.Register(t.Context(), conclave.Instance{Service: "web", ID: address, Address: address, Status: status})
	testkit.Must(t, err)
	return address, r
}

func dial(t *testing.T, c *conclave.Client, target string) healthv1.HealthClient {
	conn, err := grpc.NewClient(target, grpc.WithResolvers(grpcresolver.New(c)), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, conn.Close()) })
	return healthv1.NewHealthClient(conn)
}

// call returns the address of the server that responded.
func call(t *testing.T, client healthv1.HealthClient) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	var server peer.Peer
	if _, err := client.Check(ctx, &healthv1.HealthCheckRequest{}, grpc.Peer(&server)); err != nil {
		return "", err
	}
	return server.Addr.String(), nil
}

// awaitServers waits until a series of calls reaches exactly these servers. No call may fail.
func awaitServers(t *testing.T, client healthv1.HealthClient, want ...string) {
	t.Helper()
	slices.Sort(want)
	testkit.Until(t, launch.Patience, "calls reach "+strings.Join(want, ", "), func() bool {
		reached := make(map[string]bool)
		for range 12 {
			server, err := call(t, client)
			testkit.Must(t, err)
			reached[server] = true
		}
		return slices.Equal(slices.Sorted(maps.Keys(reached)), want)
	})
}

func TestResolver(t *testing.T) {
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	owner, reader := c.Client(t, profile.ClientPort, profile.Register), c.Client(t, profile.EtcdPort, profile.ReadServices)
	s, err := owner.NewSession(ctx, conclave.WithTTL(time.Hour))
	testkit.Must(t, err)
	a, first := serve(t, s, conclave.InstanceServing)
	b, second := serve(t, s, conclave.InstanceServing)
	fallback, third := serve(t, s, conclave.InstanceWarning)
	web := dial(t, reader, "conclave:///web")
	awaitServers(t, web, a, b)

	for want, client := range map[string]healthv1.HealthClient{
		"three slashes": dial(t, reader, "conclave://web"),
		"not of the":    dial(t, reader, "conclave:///"),
		"may not read":  dial(t, owner, "conclave:///web"),
		"Unavailable":   dial(t, reader, "conclave:///missing"),
	} {
		if _, err := call(t, client); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}

	// A drain stops new calls, although the server still accepts them.
	testkit.Must(t, first.Drain(ctx))
	awaitServers(t, web, b)

	// During an outage, the last list stays in use. Afterwards, changes arrive again.
	for _, n := range c.Nodes {
		n.Kill()
	}
	for began := time.Now(); time.Since(began) < 2*time.Second; pause.For(ctx, 20*time.Millisecond) {
		awaitServers(t, web, b)
	}
	for _, n := range c.Nodes {
		testkit.Must(t, n.Start())
	}
	for _, n := range c.Nodes {
		testkit.Must(t, n.WaitReady())
	}
	testkit.Must(t, second.Deregister(ctx))
	awaitServers(t, web, fallback)

	testkit.Must(t, third.Drain(ctx))
	testkit.Until(t, launch.Patience, "calls fail without an instance", func() bool {
		_, err := call(t, web)
		return err != nil
	})
	d, _ := serve(t, s, conclave.InstanceServing)
	testkit.Until(t, launch.Patience, "calls reach a new instance", func() bool {
		server, _ := call(t, web)
		return server == d
	})
}
