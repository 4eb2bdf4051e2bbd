package workload

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// sustainedRounds is how often each object is updated.
const sustainedRounds = 5

// sustainedKubernetes lasts long enough to include the work that storage engines postpone. A watcher gets each
// update with its previous version, and the history is compacted after each round, to the end of the previous one.
func sustainedKubernetes() Workload {
	return Workload{
		Name: "kubernetes-sustained", Title: "Kubernetes, 50,000 updates of 10,000 objects, watched and compacted, 3 nodes",
		EtcdClient: true, Size: 10_000, Run: runSustainedKubernetes,
		Figures: []Figure{perSecond("updates", extra("update_ms", "", ""), 1000), resident},
	}
}

// compressibleObject returns a value in which each part occurs three times, as field names do in real objects.
func compressibleObject() string { return strings.Repeat(valueOf(objectBytes/3), 3) }

func runSustainedKubernetes(ctx context.Context, b *Bench) error {
	client, ok := b.Client(0).(interface {
		system.Objects
		system.Bulk
	})
	if !ok {
		return errors.New("this workload needs etcd's client")
	}
	revisions := make([]int64, b.Size)
	store := func(ctx context.Context, i int) (err error) {
		revisions[i], err = client.Store(ctx, objectKey(i), compressibleObject(), revisions[i])
		return err
	}
	if err := parallel(ctx, b.Size, store); err != nil {
		return err
	}
	began, updates, from := time.Now(), sustainedRounds*b.Size, slices.Max(revisions)+1
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return client.WatchUpdates(ctx, objectPrefix, from, updates) })
	group.Go(func() error {
		for range sustainedRounds {
			before := slices.Max(revisions)
			if err := parallel(ctx, b.Size, store); err != nil {
				return err
			}
			group.Go(func() error { return client.Compact(ctx, before) })
		}
		return nil
	})
	err := group.Wait()
	b.Extra["update_ms"] = time.Since(began).Seconds() * 1000 / float64(updates)
	return err
}
