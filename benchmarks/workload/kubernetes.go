package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
)

const (
	objectBytes  = 3000
	objectPrefix = "/registry/pods/"
	listPage     = 500
	// readRepeats is how often each read is timed; the median counts.
	readRepeats = 3
)

// kubernetes creates objects by compare-and-put in random key order, updates half of them, and lists them.
func kubernetes() Workload {
	return Workload{
		Name: "kubernetes", Title: "Kubernetes, 25,000 objects of 3 kB, 64 callers, 3 nodes", EtcdClient: true, Size: 25_000, Run: runKubernetes,
		Figures: []Figure{
			perSecond("creates", extra("create_ms", "", ""), 1000),
			perSecond("updates", extra("update_ms", "", ""), 1000),
			perSecond("failed compares", extra("conflict_ms", "", ""), 1000),
			extra("list_ms", "paged list", "ms"),
			extra("keys_ms", "list of keys", "ms"),
			extra("count_ms", "count", "ms"),
			resident,
		},
	}
}

// objectKey returns the key of an object. Consecutive objects are far apart.
func objectKey(i int) string {
	hash := xxhash.Sum64String(key(i))
	return fmt.Sprintf("%snamespace-%02d/pod-%016x", objectPrefix, hash%50, hash)
}

func runKubernetes(ctx context.Context, b *Bench) error {
	client, ok := b.Client(0).(system.Objects)
	if !ok {
		return errors.New("this workload needs etcd's client")
	}
	objects := b.Size
	revisions := make([]int64, objects)
	store := func(ctx context.Context, i int) (err error) {
		revisions[i], err = client.Store(ctx, objectKey(i), valueOf(objectBytes), revisions[i])
		return err
	}
	for _, phase := range []struct {
		name  string
		count int
	}{{"create", objects}, {"update", objects / 2}} {
		before, err1 := b.Cluster.CPU()
		began := time.Now()
		err2 := parallel(ctx, phase.count, store)
		b.Extra[phase.name+"_ms"] = time.Since(began).Seconds() * 1000 / float64(phase.count)
		after, err3 := b.Cluster.CPU()
		b.Extra[phase.name+"_cpu_ms"] = (after - before).Seconds() * 1000 / float64(phase.count)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
	}
	if _, err := b.settle(ctx); err != nil {
		return err
	}
	list := func(ctx context.Context, prefix string) (int, error) {
		keys, bytes, err := client.List(ctx, prefix, listPage)
		if err == nil && bytes != keys*objectBytes {
			err = fmt.Errorf("%d objects have %d bytes", keys, bytes)
		}
		return keys, err
	}
	err := errors.Join(
		b.timeRead(ctx, "count_ms", client.CountKeys), b.timeRead(ctx, "keys_ms", client.ListKeys), b.timeRead(ctx, "list_ms", list))
	if err != nil {
		return err
	}
	return b.timeConflicts(ctx, client)
}

// timeConflicts records how long a write takes whose compare fails, because its key does not exist.
func (b *Bench) timeConflicts(ctx context.Context, client system.Objects) error {
	if _, err := b.settle(ctx); err != nil {
		return err
	}
	began := time.Now()
	conflicts := b.Size * 3 / 10
	err := parallel(ctx, conflicts, func(ctx context.Context, i int) error {
		_, err := client.Store(ctx, objectKey(b.Size+i), valueOf(objectBytes), 1)
		if errors.Is(err, system.ErrConflict) {
			return nil
		}
		return cmp.Or(err, errors.New("a compare with a missing key succeeded"))
	})
	b.Extra["conflict_ms"] = time.Since(began).Seconds() * 1000 / float64(conflicts)
	return err
}

// timeRead records how long a read of all objects takes.
func (b *Bench) timeRead(ctx context.Context, figure string, read func(context.Context, string) (int, error)) error {
	var times []float64
	for range readRepeats {
		began := time.Now()
		n, err := read(ctx, objectPrefix)
		if err == nil && n != b.Size {
			err = fmt.Errorf("found %d of %d objects", n, b.Size)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", figure, err)
		}
		times = append(times, time.Since(began).Seconds()*1000)
	}
	b.Extra[figure] = measure.Median(times)
	return nil
}
