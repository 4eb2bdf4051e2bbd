//go:build linux

package memory

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// use returns a node's heap and stacks, and what its budget counts for clients.
func use(t *testing.T, n *rig.Node) (live, counted float64) {
	for last := -1.0; ; last = counted { // until the clients have settled
		pause.For(t.Context(), 500*time.Millisecond)
		if counted = clientBytes(n, "open"); counted == last {
			return metric(n, `go_memstats_(?:heap_alloc|stack_inuse)_bytes`), counted
		}
	}
}

// holder is a Go client with a session and a lock.
func holder(t *testing.T) client {
	return func(ctx context.Context, n *rig.Node) {
		c, err := conclave.Dial(ctx, []string{n.ClientURL()})
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		session, err := c.NewSession(ctx, conclave.WithTTL(time.Minute))
		if err == nil {
			_, err = session.Mutex(noise(16)).Lock(ctx)
		}
		if err != nil {
			t.Error(err)
		}
		<-ctx.Done()
	}
}

// The budget counts what each kind of idle client takes. Stacks shrink only gradually, so a measurement may be a quarter higher.
func TestCosts(t *testing.T) {
	testtier.Full(t)
	const clients, key = 200, `{"span":{"key":"k"}}`
	for name, run := range map[string]client{
		"a pipeline":               piped(true, 1, "KVService/Get", `{"key":"k"}`),
		"a pipeline with a watch":  piped(true, 1, "WatchService/Watch", key),
		"HTTP1":                    requested(true, "POST /conclave.v1.KVService/Get", `{"key":"k"}`),
		"HTTP1 with a wait":        requested(true, "POST /conclave.v1.WatchService/PollWatch", `{"span":{"key":"k"},"wait":"60s"}`),
		"HTTP2 with a watch":       overHTTP2(1, "WatchService/Watch", key),
		"HTTP2 with three watches": overHTTP2(3, "WatchService/Watch", key),
		"gRPC": overGRPC(1, func(ctx context.Context, conn *grpc.ClientConn) {
			_, _ = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("k")})
		}),
		"gRPC with three streams": overGRPC(3, func(ctx context.Context, conn *grpc.ClientConn) { _, _ = pb.NewWatchClient(conn).Watch(ctx) }),
		"a Go client":             holder(t),
	} {
		t.Run(name, func(t *testing.T) {
			c := limitedCluster(t.Context(), t, 1, "GOGC=2") // the heap has hardly any garbage
			n := c.Nodes()[0]
			defer swarm(t.Context(), c.Nodes(), clients/4, run)() // the first ones also fill pools and caches
			liveBefore, countedBefore := use(t, n)
			defer swarm(t.Context(), c.Nodes(), clients, run)()
			live, counted := use(t, n)
			live, counted = (live-liveBefore)/clients/1024, (counted-countedBefore)/clients/1024
			t.Logf("a client takes %.1f KiB, and counts as %.1f KiB", live, counted)
			if live <= 0 || live > counted*5/4 {
				t.Error("that is more than expected")
			}
		})
	}
}

// tableClients is the number of Go clients that docs/memory.md gives for loadLimit.
const tableClients = 450

// A cluster that is sized by the manual rejects no connection, even after the loss of its leader. Twice as many
// clients still keep their locks, and can release them.
func TestClientsOfALostNodeFit(t *testing.T) {
	testtier.Full(t)
	for _, clients := range []int{tableClients, 2 * tableClients} {
		t.Run(strconv.Itoa(clients), func(t *testing.T) { loseLeader(t, clients) })
	}
}

func loseLeader(t *testing.T, clients int) {
	ctx := testkit.Within(t, 5*time.Minute)
	c := limitedCluster(ctx, t, 3)
	leader := testkit.Value(c.Leader(ctx))(t)
	each := func(what string, step func(i int) error) {
		var all errgroup.Group
		all.SetLimit(50)
		for i := range clients {
			all.Go(func() error { return step(i) })
		}
		if err := all.Wait(); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	sessions, holds := make([]*conclave.Session, clients), make([]*conclave.Hold, clients)
	each("before the loss", func(i int) error {
		endpoints := c.Endpoints()
		client, err := conclave.Dial(ctx, slices.Concat(endpoints[i%3:], endpoints[:i%3]), conclave.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = client.Close() })
		if sessions[i], err = client.NewSession(ctx, conclave.WithTTL(20*time.Second)); err == nil {
			holds[i], err = sessions[i].Mutex(noise(16)).Lock(ctx)
		}
		return err
	})
	leader.Kill()
	pause.For(ctx, 20*time.Second) // a session that is not renewed ends
	each("after the loss", func(i int) error {
		if err := context.Cause(holds[i].Context()); err != nil {
			return err
		}
		if clients > tableClients {
			return holds[i].Unlock(ctx)
		}
		_, err := sessions[i].Mutex(noise(16)).Lock(ctx)
		return err
	})
	for _, n := range slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *rig.Node) bool { return n == leader }) {
		rejected := metric(n, "conclave_client_connections_refused_total")
		t.Logf("%s has %d MiB, counts %.0f MiB for clients, and has rejected %.0f connections", n.Name(), anonymousMiB(n), clientBytes(n, "")/(1<<20), rejected)
		if clients <= tableClients && rejected != 0 {
			t.Error("the manual promises too much")
		}
	}
}
