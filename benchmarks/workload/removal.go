package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	removalInstances = 30
	removalTTL       = 10 * time.Second
)

// removal measures the time from the death of an instance's process until a watcher has its removal.
func removal() Workload {
	return Workload{
		Name: "curator-removal", Title: "From an instance's death to its removal", Group: "peers", Peer: "curator", Nodes: 1,
		Figures: []Figure{extra("median_seconds", "median", "s"), extra("longest_seconds", "longest", "s")},
		Run:     runRemoval,
	}
}

// HoldInstances is the process that runRemoval kills. It registers its instances evenly over one TTL,
// so that the time since their last renewals varies as it does between processes.
func HoldInstances(ctx context.Context, registry system.Registry) error {
	for i := range removalInstances {
		if err := registry.Register(ctx, fmt.Sprint(i), removalTTL); err != nil {
			return err
		}
		pause.For(ctx, removalTTL/removalInstances)
	}
	<-ctx.Done()
	return nil
}

func runRemoval(ctx context.Context, b *Bench) error {
	registry, ok := b.Client(0).(system.Registry)
	if !ok {
		return errors.New("this system has no registry")
	}
	kill, err := b.Cluster.StartInstances()
	if err != nil {
		return err
	}
	kill = sync.OnceValue(kill)
	var killed time.Time
	var removed []float64
	err = registry.WatchInstances(ctx, func(count int) bool {
		if killed.IsZero() {
			if count == removalInstances {
				killed = time.Now()
				return kill() == nil
			}
			return true
		}
		for len(removed) < removalInstances-count {
			removed = append(removed, time.Since(killed).Seconds())
		}
		return count > 0
	})
	if err := errors.Join(err, kill()); err != nil {
		return err
	}
	b.Extra["median_seconds"], b.Extra["longest_seconds"] = measure.Median(removed), slices.Max(removed)
	return nil
}
