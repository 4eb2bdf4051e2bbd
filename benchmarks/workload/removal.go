package workload

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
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

// runRemoval registers the instances evenly over one TTL, so that the time since their last renewals
// varies as it does between processes.
func runRemoval(ctx context.Context, b *Bench) error {
	holder, err := b.Cluster.StartHolder(ctx, system.Holdings{
		Grant: system.Instance, Count: removalInstances, TTL: removalTTL, Interval: removalTTL / removalInstances,
	})
	if err != nil {
		return err
	}
	killed := time.Now()
	holder.Close()
	removed, err := awaitRemovals(ctx, b, removalInstances)
	if err != nil {
		return err
	}
	var seconds []float64
	for _, at := range removed {
		seconds = append(seconds, at.Sub(killed).Seconds())
	}
	b.Extra["median_seconds"], b.Extra["longest_seconds"] = measure.Median(seconds), slices.Max(seconds)
	return nil
}

// awaitRemovals returns the times at which a watcher saw each of the service's instances leave.
func awaitRemovals(ctx context.Context, b *Bench, instances int) (removed []time.Time, err error) {
	registry, ok := b.Client(0).(system.Registry)
	if !ok {
		return nil, errors.New("this system has no registry")
	}
	err = registry.WatchInstances(ctx, func(count int) bool {
		for len(removed) < instances-count {
			removed = append(removed, time.Now())
		}
		return count > 0
	})
	return removed, err
}
