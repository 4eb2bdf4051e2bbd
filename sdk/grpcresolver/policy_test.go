package grpcresolver_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/grpcresolver"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// backend is a gRPC server that counts its calls in held, and does not respond, while it is paused.
type backend struct {
	*grpc.Server
	address string
	health  *health.Server
	paused  atomic.Bool
	held    atomic.Int64
}

func listen(t *testing.T, address string) *backend {
	l := testkit.Value(net.Listen("tcp", address))(t)
	b := &backend{address: l.Addr().String(), health: health.NewServer()}
	b.Server = grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if b.paused.Load() {
			for b.held.Add(1); b.paused.Load() && pause.For(ctx, 10*time.Millisecond); {
			}
		}
		return handle(ctx, req)
	}))
	healthv1.RegisterHealthServer(b.Server, b.health)
	go func() { _ = b.Serve(l) }() // ends with Stop
	t.Cleanup(b.Stop)
	return b
}

func TestPolicy(t *testing.T) {
	cluster := profile.ForTest(t, profile.Config{})
	owner, reader := cluster.Client(t, profile.ClientPort, profile.Register), cluster.Client(t, profile.EtcdPort, profile.ReadServices)
	s := testkit.Value(owner.NewSession(t.Context(), conclave.WithTTL(5*time.Second)))(t)
	register := func(instance conclave.Instance) *backend {
		b := listen(t, "127.0.0.1:0")
		instance.Service, instance.ID, instance.Address = "web", b.address, b.address
		testkit.Value(s.Register(t.Context(), instance))(t)
		return b
	}
	second := map[string]string{"version": "2"}
	a, b, c := register(conclave.Instance{Zone: "near"}), register(conclave.Instance{Metadata: second}), register(conclave.Instance{Metadata: second, Weight: 4})
	web := dial(t, reader, "conclave:///web")
	awaitServers(t, web, a.address, b.address, c.address)

	t.Run("zone and where", func(t *testing.T) {
		awaitServers(t, dial(t, reader, "conclave:///web?zone=near"), a.address)
		awaitServers(t, dial(t, reader, "conclave:///web?zone=near&where=version=2"), b.address, c.address)
		if _, err := call(t, dial(t, reader, "conclave:///web?zoen=near")); err == nil || !strings.Contains(err.Error(), "neither zone nor where") {
			t.Errorf("an unknown parameter: %v", err)
		}
		conn := testkit.Value(grpc.NewClient("conclave:///web?where=version=2", grpc.WithResolvers(grpcresolver.New(reader)), grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`)))(t)
		defer conn.Close()
		awaitServers(t, healthv1.NewHealthClient(conn), b.address, c.address)
	})

	t.Run("weights", func(t *testing.T) {
		heavy := 0
		for range 600 {
			if testkit.Value(call(t, web))(t) == c.address {
				heavy++
			}
		}
		if heavy < 335 || heavy > 465 {
			t.Errorf("two thirds of the weight have got %d of 600 calls", heavy)
		}
	})

	t.Run("paused", func(t *testing.T) {
		a.paused.Store(true)
		var calls sync.WaitGroup
		for range 200 {
			calls.Go(func() { _, _ = call(t, web) }) // the server counts
			pause.For(t.Context(), 10*time.Millisecond)
		}
		a.paused.Store(false)
		if calls.Wait(); a.held.Load() > 10 {
			t.Errorf("the paused instance has got %d calls", a.held.Load())
		}
		t.Logf("the paused instance has got %d calls", a.held.Load())
		awaitServers(t, web, a.address, b.address, c.address)
	})

	t.Run("expired", func(t *testing.T) {
		s.Detach()
		for update, err := range reader.WatchInstances(t.Context(), "web") {
			if testkit.Must(t, err); len(update.Instances) == 0 {
				break
			}
		}
		awaitServers(t, web, a.address, b.address, c.address)
		for _, each := range []*backend{a, b, c} {
			each.Stop()
		}
		testkit.Until(t, launch.Patience, "all connections have failed", func() bool {
			_, err := call(t, web)
			return err != nil && strings.Contains(err.Error(), "refused")
		})
		listen(t, a.address)
		for began := time.Now(); time.Since(began) < 2*time.Second; pause.For(t.Context(), 50*time.Millisecond) { // gRPC connects again after 1 s
			if _, err := call(t, web); err == nil {
				t.Fatal("a call has reached another process at the address")
			}
		}
	})
}

func TestCheckGRPC(t *testing.T) {
	b := listen(t, "127.0.0.1:0")
	b.health.SetServingStatus("up", healthv1.HealthCheckResponse_SERVING)
	b.health.SetServingStatus("down", healthv1.HealthCheckResponse_NOT_SERVING)
	b.health.SetServingStatus("unsure", healthv1.HealthCheckResponse_UNKNOWN)
	for service, want := range map[string]string{"": "", "up": "", "down": "NOT_SERVING", "unsure": "UNKNOWN", "missing": "not_found"} {
		if err := conclave.CheckGRPC(b.address, service, nil)(t.Context()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("service %q: got %v, want %q", service, err, want)
		}
	}
}
