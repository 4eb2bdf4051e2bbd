package workload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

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
		Run: func(ctx context.Context, b *Bench) error { return runSessions(ctx, b, manyTTL) },
	}
}

// heartbeats gives each session a client and connections of its own, as the instances of services have.
func heartbeats() Workload {
	w := manySessions()
	w.Name, w.Title = "heartbeats", "3,000 clients with one session each, TTL of 10 s, 3 nodes"
	w.Nodes, w.Size, w.Duration = 3, 3000, 10*time.Second
	w.Run = func(ctx context.Context, b *Bench) error {
		return b.withClients(ctx, b.Size, func() error { return runSessions(ctx, b, 10*time.Second) })
	}
	return w
}

func runSessions(ctx context.Context, b *Bench, ttl time.Duration) error {
	began := time.Now()
	all, err := makeSessions(ctx, b, b.Size, ttl)
	if err != nil {
		return err
	}
	b.Extra["created_per_second"] = float64(len(all)) / time.Since(began).Seconds()
	b.Say("%d sessions after %s", len(all), time.Since(began).Round(time.Second))

	var used [2]system.Usage
	var failed [2]error
	b.Opened = func() { used[0], failed[0] = b.Cluster.Usage() }
	b.Closed = func() { used[1], failed[1] = b.Cluster.Usage() }
	b.Start(ctx)
	<-b.Done()
	if err := errors.Join(failed[:]...); err != nil {
		return err
	}
	b.Extra["sessions"] = float64(len(all))
	b.Extra["sessions_lost"] = float64(system.CountLost(all))
	b.Extra["server_cores"] = (used[1].CPU - used[0].CPU).Seconds() / b.Duration.Seconds()
	b.Extra["resident_mib"] = mib(used[1].Resident)
	return nil
}

// makeSessions makes them many at a time. They are not closed: the cluster they
// live in is thrown away.
func makeSessions(ctx context.Context, b *Bench, n int, ttl time.Duration) ([]system.Session, error) {
	all := make([]system.Session, n)
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range sessionMakers {
		group.Go(func() error {
			for {
				i := int(next.Add(1)) - 1
				if i >= n {
					return nil
				}
				s, err := b.Client(i).Session(ctx, ttl)
				if err != nil {
					return fmt.Errorf("session %d: %w", i, err)
				}
				all[i] = s
			}
		})
	}
	return all, group.Wait()
}
