package workload

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const heartbeatTTL = 10 * time.Second

// population starts a session in each client. lost counts those that have ended since.
type population func(ctx context.Context, b *Bench) (lost func() int, err error)

// heartbeats gives each session a client and connections of its own, as the instances of services have.
func heartbeats() []Workload {
	const bare, holding = "3,000 clients with one session each", "3,000 clients with a lock and an instance each"
	const calm, stopped, starved = ", TTL of 10 s, 3 nodes", ", while all nodes stop for 3 s", ", while each node has a fifth of a core for 20 s"
	return []Workload{
		heartbeat("heartbeats", bare+calm, bareSessions, nil),
		heartbeat("heartbeats-stopped", bare+stopped, bareSessions, stopNodes),
		heartbeat("heartbeats-starved", bare+starved, bareSessions, starveNodes),
		heartbeat("holding", holding+calm, holders, nil),
		heartbeat("holding-stopped", holding+stopped, holders, stopNodes),
		heartbeat("holding-starved", holding+starved, holders, starveNodes),
	}
}

// heartbeat measures the cost of a population, or its losses during a fault and the window after it.
func heartbeat(name, title string, start population, fault func(context.Context, *system.Cluster) error) Workload {
	w := Workload{Name: name, Title: title, Group: "sessions", Nodes: 3, Size: 3000, Duration: heartbeatTTL}
	if fault == nil {
		w.Figures = []Figure{extra("server_cores", "CPU", "cores"), extra("client_cores", "the clients' CPU", "cores"), extra("resident_mib", "memory", "MiB")}
	}
	w.Figures = append(w.Figures, extra("sessions_lost", "lost sessions", ""))
	w.Run = func(ctx context.Context, b *Bench) error {
		return b.withClients(ctx, b.Size, func() error {
			lost, err := start(ctx, b)
			if err != nil {
				return err
			}
			if pause.For(ctx, heartbeatTTL/2); fault != nil { // each session has been renewed by now
				err = fault(ctx, b.Cluster)
			}
			err = errors.Join(err, b.measureRest(ctx))
			b.Extra["sessions_lost"] = float64(lost())
			return err
		})
	}
	return w
}

func bareSessions(ctx context.Context, b *Bench) (func() int, error) {
	all, err := makeSessions(ctx, b, b.Size, heartbeatTTL)
	return func() int { return system.CountLost(all) }, err
}

func holders(ctx context.Context, b *Bench) (func() int, error) {
	held := make([]func() bool, b.Size)
	err := parallel(ctx, b.Size, func(ctx context.Context, i int) (err error) {
		held[i], err = b.services(i).Serve(ctx, "web", key(i))
		return err
	})
	return func() (lost int) {
		for _, still := range held {
			if !still() {
				lost++
			}
		}
		return lost
	}, err
}

func stopNodes(ctx context.Context, c *system.Cluster) error { return c.Pause(ctx, 3*time.Second) }

func starveNodes(ctx context.Context, c *system.Cluster) error {
	err := c.LimitCPU(20)
	pause.For(ctx, 20*time.Second)
	return errors.Join(err, c.LiftCPULimit())
}
