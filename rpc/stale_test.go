package rpc

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/net/listener"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// A node that remembers a leader ends waits and watches while it is stale or aside, and serves them again afterwards.
func TestUnwellNodeEndsWaitsAndWatches(t *testing.T) {
	simtest.Real(t)
	for _, c := range []struct {
		name            string
		begin           func(*testkit.Fitness)
		reason, message string
	}{
		{"stale", func(f *testkit.Fitness) { f.SetStale(true) }, "NO_QUORUM", "use another node"},
		{"aside", func(f *testkit.Fitness) { f.Set(condition.LowDisk) }, "SHUTTING_DOWN", "stepped aside (low_disk)"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, fitness := newLine(), new(testkit.Fitness)
			l.set(ledBy("b"))
			defer l.drain()
			l.core.edge.StepAside(fitness.Condition)
			l.core.leaders = leaders.New(staleCluster{l.core.cluster, fitness}, false)
			go l.core.leaders.Run(t.Context())

			for range 2 {
				bounded := testkit.Within(t, 2*time.Minute)
				done := l.acquire(bounded)
				ctx, stop := l.core.edge.UntilDrained(bounded)
				_, ended := watching(ctx, l.core, &conclavev1.WatchRequest{Span: allKeys, StartRevision: 2})
				<-time.After(time.Minute)
				c.begin(fitness)
				began := time.Now()
				for _, err := range []error{(<-done).err, <-ended} {
					if reasonOf(err) != c.reason || !strings.Contains(apierror.From(err).Message, c.message) {
						t.Errorf("%s: ended with %s: %v", c.name, reasonOf(err), err)
					}
				}
				if took := time.Since(began); took > leaders.Check {
					t.Errorf("%s: ended after %v", c.name, took)
				}
				stop()
				fitness.SetStale(false)
				fitness.Set(condition.SlowNetwork)
				<-time.After(2 * leaders.Check)
			}
			done := l.acquire(t.Context())
			synctest.Wait()
			l.ends(logv1.TicketOutcome_TICKET_OUTCOME_GRANTED)
			if got := <-done; got.err != nil {
				t.Errorf("%s: after the recovery: %v", c.name, got.err)
			}
		})
	}
}

// A client that is sent away may close its presence stream before the node ends it.
func TestNodeAsideReportsNoDisconnect(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		l, fitness := newLine(), new(testkit.Fitness)
		defer l.drain()
		l.core.edge.StepAside(fitness.Condition)
		server, client := net.Pipe()
		conn := listener.Track(server)
		testkit.Must(t, client.Close())
		_, _ = io.Copy(io.Discard, conn)
		ctx, cancel := context.WithCancel(rememberConnection(t.Context(), conn))
		cancel()
		w := leaseWatch{core: l.core}
		if !w.closedByClient(ctx) {
			t.Error("a node that is well ignores a disconnect")
		}
		fitness.Set(condition.Stale)
		<-time.After(time.Second)
		if w.closedByClient(ctx) {
			t.Error("a node that is aside reports a disconnect")
		}
	})
}

// staleCluster is a cluster whose replicas a test can make stale.
type staleCluster struct {
	leaders.Cluster
	fitness *testkit.Fitness
}

func (c staleCluster) Stale(shard uint64) bool { return c.fitness.Stale(shard) }
