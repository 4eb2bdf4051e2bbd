package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	takeoverTTL   = 10 * time.Second
	takeoverGrace = 100 * time.Millisecond
	// killInterval spreads the kills over more than the time between two renewals.
	killInterval = 110 * time.Millisecond
)

// takeovers measure the time from SIGKILL until another client has the dead process's grant.
func takeovers() []Workload {
	row := func(name, title, peer string, grant system.Grant, grace time.Duration) Workload {
		return Workload{
			Name: name, Title: title, Group: "takeover", Peer: peer, Alone: peer == "", Nodes: 3, Production: true, Size: 34,
			Figures: []Figure{extra("median_ms", "median", "ms"), extra("longest_ms", "longest", "ms")},
			Run:     func(ctx context.Context, b *Bench) error { return runTakeover(ctx, b, grant, grace) },
		}
	}
	const lock = "Next holder of a lock"
	return []Workload{
		row("takeover-lock", lock, "etcd", system.Lock, takeoverGrace),
		row("curator-takeover-lock", lock, "curator", system.Lock, takeoverGrace),
		row("postgres-takeover-lock", lock+", grace period 50 ms", "postgres", system.Lock, takeoverGrace/2),
		row("takeover-term", "Next leader", "", system.Term, takeoverGrace),
		row("takeover-job", "Next worker of a job", "", system.Job, takeoverGrace),
		row("takeover-instance", "Removal of an instance at a watcher", "", system.Instance, takeoverGrace),
	}
}

func runTakeover(ctx context.Context, b *Bench, grant system.Grant, grace time.Duration) error {
	if err := b.Cluster.PermitGrants(ctx); err != nil {
		return err
	}
	holders := make([]*system.Holder, b.Size)
	for _, i := range newInput(0).Perm(b.Size) { // so that the time since the last renewal varies
		var err error
		if grant == system.Job {
			err = b.Client(0).Enqueue(ctx, fmt.Sprint(i), "job")
		}
		if err == nil {
			holders[i], err = b.Cluster.StartHolder(ctx, system.Holdings{Grant: grant, First: i, Count: 1, TTL: takeoverTTL, Grace: grace})
		}
		if err != nil {
			return err
		}
		defer holders[i].Close()
	}

	killed := make([]time.Time, b.Size)
	var passed []time.Time
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		passed, err = awaitGrants(ctx, b, grant)
		return err
	})
	group.Go(func() (err error) {
		pause.For(ctx, time.Second) // for the successors to begin their waits
		for i := 0; i < b.Size && err == nil && pause.For(ctx, killInterval); i++ {
			killed[i] = time.Now()
			err = holders[i].Kill()
		}
		return err
	})
	if err := group.Wait(); err != nil {
		return err
	}
	took := make([]float64, b.Size)
	for i := range took {
		took[i] = passed[i].Sub(killed[i]).Seconds() * 1000
	}
	if slices.Min(took) < 0 {
		return errors.New("a grant passed on while its holder was alive")
	}
	b.Extra["median_ms"], b.Extra["longest_ms"] = measure.Median(took), slices.Max(took)
	return nil
}

// awaitGrants returns when each holder's grant passed on. Instances are taken to leave in order.
func awaitGrants(ctx context.Context, b *Bench, grant system.Grant) ([]time.Time, error) {
	if grant == system.Instance {
		return awaitRemovals(ctx, b, b.Size)
	}
	sessions, stop, err := b.sessions(ctx, b.Size)
	if err != nil {
		return nil, err
	}
	defer stop()
	passed := make([]time.Time, b.Size)
	var waiting errgroup.Group
	for i, s := range sessions {
		waiting.Go(func() error {
			err := grant.Take(ctx, s, fmt.Sprint(i))
			passed[i] = time.Now()
			return err
		})
	}
	return passed, waiting.Wait()
}
