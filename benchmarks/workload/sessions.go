package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

const (
	// manyTTL leaves two cores enough time for both the server and the load generator.
	manyTTL       = 30 * time.Second
	sessionMakers = 256
)

// manySessions live beside each other, renewing themselves.
func manySessions() Workload {
	return Workload{
		Name: "sessions", Title: "100,000 sessions with a TTL of 30 s", Nodes: 1,
		Group: "sessions", Size: 100_000, Duration: 30 * time.Second,
		Figures: []Figure{
			extra("server_cores", "CPU", "cores"), extra("resident_mib", "memory", "MiB"), extra("sessions_lost", "lost sessions", ""),
		},
		Run: runSessions,
	}
}

func runSessions(ctx context.Context, b *Bench) error {
	began := time.Now()
	all, err := makeSessions(ctx, b, b.Size, manyTTL)
	if err != nil {
		return err
	}
	b.Extra["created_per_second"] = float64(len(all)) / time.Since(began).Seconds()
	b.Say("%d sessions after %s", len(all), time.Since(began).Round(time.Second))

	err = b.measureRest(ctx)
	b.Extra["sessions"] = float64(len(all))
	b.Extra["sessions_lost"] = float64(system.CountLost(all))
	return err
}

// measureRest records what the nodes and the clients use during a window in which they only renew.
func (b *Bench) measureRest(ctx context.Context) error {
	var nodes [2]system.Usage
	var clients [2]time.Duration
	var failed error
	sample := func(i int) func() {
		return func() {
			var err1, err2 error
			nodes[i], err1 = b.Cluster.Usage()
			clients[i], err2 = system.ProcessCPU(os.Getpid())
			failed = errors.Join(failed, err1, err2)
		}
	}
	b.Opened, b.Closed = sample(0), sample(1)
	runtime.GC() // the clients of earlier runs, whose collection would count here
	b.Start(ctx)
	<-b.Done()
	b.Extra["server_cores"] = (nodes[1].CPU - nodes[0].CPU).Seconds() / b.Duration.Seconds()
	b.Extra["client_cores"] = (clients[1] - clients[0]).Seconds() / b.Duration.Seconds()
	b.Extra["resident_mib"] = mib(nodes[1].Resident)
	return failed
}

// makeSessions makes them many at a time. They are not closed: the cluster they
// live in is thrown away.
func makeSessions(ctx context.Context, b *Bench, n int, ttl time.Duration) ([]system.Session, error) {
	all := make([]system.Session, n)
	return all, inParallel(ctx, sessionMakers, n, func(ctx context.Context, i int) (err error) {
		if all[i], err = b.Client(i).Session(ctx, ttl); err != nil {
			return fmt.Errorf("session %d: %w", i, err)
		}
		return nil
	})
}
