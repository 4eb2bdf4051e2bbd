package workload

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const heartbeatTTL = 10 * time.Second

// heartbeats gives each session a client and connections of its own, as the instances of services have.
func heartbeats() []Workload {
	cost := []Figure{
		extra("server_cores", "CPU", "cores"), extra("client_cores", "the clients' CPU", "cores"),
		extra("resident_mib", "memory", "MiB"), extra("sessions_lost", "lost sessions", ""),
	}
	losses := cost[len(cost)-1:]
	workload := func(name, title string, figures []Figure, run func(context.Context, *Bench) error) Workload {
		return Workload{
			Name: name, Title: title, Group: "sessions", Nodes: 3, Size: 3000, Duration: heartbeatTTL, Figures: figures,
			Run: func(ctx context.Context, b *Bench) error {
				return b.withClients(ctx, b.Size, func() error { return run(ctx, b) })
			},
		}
	}
	return []Workload{
		workload("heartbeats", "3,000 clients with one session each, TTL of 10 s, 3 nodes", cost, func(ctx context.Context, b *Bench) error {
			return runSessions(ctx, b, heartbeatTTL)
		}),
		workload("heartbeats-holding", "The same, and each has a lock and an instance", cost, runHolding),
		workload("heartbeats-stopped", "3,000 clients while all nodes are stopped for 3 s", losses, func(ctx context.Context, b *Bench) error {
			return runOverload(ctx, b, func() error { return b.Cluster.Pause(ctx, 3*time.Second) })
		}),
		workload("heartbeats-starved", "3,000 clients while each node has a fifth of a core for 20 s", losses, func(ctx context.Context, b *Bench) error {
			return runOverload(ctx, b, func() error {
				err := b.Cluster.LimitCPU(20)
				pause.For(ctx, 20*time.Second)
				return errors.Join(err, b.Cluster.LiftCPULimit())
			})
		}),
	}
}

func runHolding(ctx context.Context, b *Bench) error {
	held := make([]func() bool, b.Size)
	err := inParallel(ctx, sessionMakers, b.Size, func(ctx context.Context, i int) (err error) {
		held[i], err = b.services(i).Serve(ctx, "web", key(i))
		return err
	})
	if err != nil {
		return err
	}
	err = b.measureRest(ctx)
	lost := 0
	for _, still := range held {
		if !still() {
			lost++
		}
	}
	b.Extra["sessions_lost"] = float64(lost)
	return err
}

// runOverload counts the sessions that are lost during a fault, or within a window after it.
func runOverload(ctx context.Context, b *Bench, fault func() error) error {
	all, err := makeSessions(ctx, b, b.Size, heartbeatTTL)
	if err != nil {
		return err
	}
	pause.For(ctx, heartbeatTTL/2)
	err = errors.Join(fault(), b.measureRest(ctx))
	b.Extra["sessions_lost"] = float64(system.CountLost(all))
	return err
}
