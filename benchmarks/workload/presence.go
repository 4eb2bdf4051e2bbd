package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

// presence measures what release_on_disconnect costs healthy clients.
func presence() []Workload {
	lost := extra("sessions_lost", "healthy sessions lost", "")
	row := func(name, title string, size int, run func(context.Context, *Bench) error, figures ...Figure) Workload {
		return Workload{
			Name: "presence-" + name, Title: title, Group: "takeover", Alone: true, Nodes: 3, Production: true, Size: size, Figures: figures,
			Run: func(ctx context.Context, b *Bench) error {
				if err := b.Cluster.PermitGrants(ctx); err != nil {
					return err
				}
				return run(ctx, b)
			},
		}
	}
	return []Workload{
		row("cycle", "Uncontended lock and unlock", 500, runPresenceCycle,
			extra("without_ms", "median without the setting", "ms"), extra("with_ms", "median with it", "ms")),
		row("mass", "A process with 10,000 sessions is killed", 10_000, runMassDisconnect,
			extra("longest_put_ms", "longest put of another client", "ms"), extra("freed_seconds", "until 100 sampled locks are free", "s"), lost),
		row("faults", "100 node kills, 100 graceful restarts and 100 client pauses of 5 s", 100, runPresenceFaults, lost),
	}
}

// runPresenceCycle alternates between a session with the setting and one without it.
func runPresenceCycle(ctx context.Context, b *Bench) error {
	without, err1 := system.OpenSession(ctx, b.Client(0), takeoverTTL, 0)
	with, err2 := system.OpenSession(ctx, b.Client(0), takeoverTTL, takeoverGrace)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	var took [2][]float64
	for range b.Size {
		for i, s := range []system.Session{without, with} {
			began := time.Now()
			unlock, err := s.Lock(ctx, "cycle")
			if err == nil {
				err = unlock(ctx)
			}
			if err != nil {
				return err
			}
			took[i] = append(took[i], time.Since(began).Seconds()*1000)
		}
	}
	b.Extra["without_ms"], b.Extra["with_ms"] = measure.Median(took[0]), measure.Median(took[1])
	return nil
}

// runMassDisconnect writes from the kill until a second after a sample of the locks has passed on.
func runMassDisconnect(ctx context.Context, b *Bench) error {
	holder, err := b.Cluster.StartHolder(ctx, system.Holdings{Grant: system.Lock, Count: b.Size, TTL: takeoverTTL, Grace: takeoverGrace})
	if err != nil {
		return err
	}
	defer holder.Close()
	sessions := make([]system.Session, min(100, b.Size))
	for i := range sessions {
		if sessions[i], err = system.OpenSession(ctx, b.Client(0), takeoverTTL, takeoverGrace); err != nil {
			return err
		}
	}
	lostBefore, err := holder.Lost()
	if err != nil {
		return err
	}
	var waiting, writing errgroup.Group
	for i, s := range sessions {
		waiting.Go(func() error { return system.Lock.Take(ctx, s, fmt.Sprint(i*b.Size/len(sessions))) })
	}
	pause.For(ctx, time.Second)

	var longest time.Duration
	done := make(chan struct{})
	killed, err := time.Now(), holder.Kill()
	writing.Go(func() (err error) {
		for err == nil && pause.Unless(ctx, done, time.Millisecond) {
			began := time.Now()
			_, err = b.Client(0).Put(ctx, "probe", "")
			took := time.Since(began)
			if longest = max(longest, took); took > 100*time.Millisecond {
				b.Say("a put took %v, %v after the kill", took.Round(time.Millisecond), began.Sub(killed).Round(time.Millisecond))
			}
		}
		return err
	})
	err = errors.Join(err, waiting.Wait())
	b.Extra["freed_seconds"] = time.Since(killed).Seconds()
	pause.For(ctx, time.Second)
	close(done)
	err = errors.Join(err, writing.Wait())
	b.Extra["longest_put_ms"], b.Extra["sessions_lost"] = longest.Seconds()*1000, float64(lostBefore+system.CountLost(sessions))
	return err
}

// runPresenceFaults stops one node at a time, every other time the leader. Then it pauses the holders.
func runPresenceFaults(ctx context.Context, b *Bench) (err error) {
	holders := make([]*system.Holder, 20)
	for i := range holders {
		if holders[i], err = b.Cluster.StartHolder(ctx, system.Holdings{Grant: system.Lock, First: i, Count: 1, TTL: takeoverTTL, Grace: takeoverGrace}); err != nil {
			return err
		}
		defer holders[i].Close()
	}
	for _, stop := range []func(node int) error{b.Cluster.Kill, b.Cluster.Terminate} {
		for i := range b.Size {
			leader, err := b.Cluster.Leader(ctx)
			if node := (leader + i%2) % len(b.Cluster.Endpoints()); err == nil {
				err = errors.Join(stop(node), b.Cluster.Revive(ctx, node))
			}
			if err != nil {
				return err
			}
		}
	}
	for paused := 0; paused < b.Size; paused += len(holders) {
		pause.For(ctx, 2*time.Second)
		if err := system.Pause(ctx, holders, 5*time.Second); err != nil {
			return err
		}
	}
	pause.For(ctx, takeoverTTL) // by then, a holder knows of any loss
	for _, h := range holders {
		lost, err := h.Lost()
		if err != nil {
			return err
		}
		b.Extra["sessions_lost"] += float64(lost)
	}
	return nil
}
