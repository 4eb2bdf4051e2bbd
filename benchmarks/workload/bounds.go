package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// sampleEvery is the time between two readings of the servers' anonymous memory, and between two
// puts of the client that observes stalls.
const sampleEvery = 5 * time.Millisecond

var (
	longestWait = extra("longest_put_ms", "longest put of another client", "ms")
	anonPeak    = extra("anon_peak_mib", "peak anonymous memory", "MiB")
	anonGrowth  = extra("anon_growth_mib", "growth of anonymous memory", "MiB")
)

// bounds are large operations and their effect on memory and on other clients.
func bounds() []Workload {
	all := []Workload{{
		Name: "bounds-compact", Title: "compact 1,000,000 versions", Run: runCompact, EtcdClient: true,
		Goals: []Goal{atMost(longestWait, 100)},
		Note:  "100,000 keys are written eleven times. The compaction is physical: it returns when the versions are removed.",
	}, {
		Name: "bounds-delete", Title: "delete a prefix of 500,000 keys", Run: runDelete,
		Goals: []Goal{ratioUpTo(longestWait, 1), ratioUpTo(anonGrowth, 1)},
		Note:  "A session with a TTL of 10 s must survive.",
	}, {
		Name: "bounds-overwrite", Title: "write 30,000 keys of 1 KiB five times",
		Run:   func(ctx context.Context, b *Bench) error { return runOverwrite(ctx, b, 30_000, 1<<10, 5) },
		Goals: []Goal{atMost(anonPeak, 250)},
		Note:  "64 callers, with a compaction after each round.",
	}, {
		Name: "bounds-values", Title: "write 50,000 keys of 3 kB",
		Run:   func(ctx context.Context, b *Bench) error { return runOverwrite(ctx, b, 50_000, 3000, 1) },
		Goals: []Goal{ratioUpTo(anonPeak, 1)},
		Note:  "64 callers.",
	}}
	for i := range all {
		all[i].Mode, all[i].Nodes = "bounds", 1
	}
	return all
}

func runCompact(ctx context.Context, b *Bench) error {
	for range 11 {
		if err := load(ctx, b, 0, 100_000); err != nil {
			return err
		}
	}
	if _, err := b.settle(ctx); err != nil {
		return err
	}
	return b.observe(ctx, func(bulk system.Bulk) error { return compactAll(ctx, b, bulk) })
}

func runDelete(ctx context.Context, b *Bench) error {
	const keys = 500_000
	if err := load(ctx, b, 0, keys); err != nil {
		return err
	}
	if _, err := b.settle(ctx); err != nil {
		return err
	}
	session, err := b.Client(0).Session(ctx, 10*time.Second)
	if err != nil {
		return err
	}
	err = b.observe(ctx, func(bulk system.Bulk) error {
		deleted, err := bulk.DeletePrefix(ctx, "0")
		if err == nil && deleted != keys {
			err = fmt.Errorf("%d of %d keys were deleted", deleted, keys)
		}
		return err
	})
	select {
	case <-session.Lost():
		return errors.Join(err, errors.New("the session was lost"))
	default:
		return errors.Join(err, session.Close(ctx))
	}
}

// runOverwrite writes keys with single puts, and compacts after each round.
func runOverwrite(ctx context.Context, b *Bench, keys, size, rounds int) error {
	return b.observe(ctx, func(bulk system.Bulk) error {
		for range rounds {
			var next atomic.Int64
			group, round := errgroup.WithContext(ctx)
			for caller := range 64 {
				client, in := b.Client(caller), newInput(caller)
				group.Go(func() error {
					for i := int(next.Add(1)); i <= keys; i = int(next.Add(1)) {
						at := in.IntN(len(text) - size)
						if _, err := client.Put(round, key(i), text[at:at+size]); err != nil {
							return err
						}
					}
					return nil
				})
			}
			if err := group.Wait(); err != nil {
				return err
			}
			if err := compactAll(ctx, b, bulk); err != nil {
				return err
			}
		}
		return nil
	})
}

// compactAll compacts the history up to the current revision.
func compactAll(ctx context.Context, b *Bench, bulk system.Bulk) error {
	revision, err := b.Client(0).Put(ctx, "head", "")
	if err != nil {
		return err
	}
	return bulk.Compact(ctx, revision)
}

// observe runs an operation, and records its duration and CPU time, the servers' anonymous memory,
// and the longest that a put waited meanwhile.
func (b *Bench) observe(ctx context.Context, operation func(system.Bulk) error) error {
	bulk, ok := b.Client(0).(system.Bulk)
	if !ok {
		return errors.New("this system has no bulk operations")
	}
	before, err1 := b.Cluster.Anonymous()
	usage, err2 := b.Cluster.Usage()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	peak, longest := before, time.Duration(0)
	samplers := []func() error{
		func() error {
			now, err := b.Cluster.Anonymous()
			peak = max(peak, now)
			return err
		},
		func() error {
			began := time.Now()
			_, err := b.Client(1).Put(ctx, "observer", strings.Repeat("v", valueSize))
			longest = max(longest, time.Since(began))
			return err
		},
	}
	done, failed := make(chan struct{}), make([]error, len(samplers))
	var sampling sync.WaitGroup
	for i, sample := range samplers {
		sampling.Go(func() {
			for failed[i] = sample(); failed[i] == nil; failed[i] = sample() {
				select {
				case <-time.After(sampleEvery):
				case <-done:
					return
				}
			}
		})
	}
	began := time.Now()
	err := operation(bulk)
	b.Extra["seconds"] = time.Since(began).Seconds()
	close(done)
	sampling.Wait()
	after, err2 := b.Cluster.Usage()
	b.Extra["cpu_seconds"] = (after.CPU - usage.CPU).Seconds()
	b.Extra["longest_put_ms"] = longest.Seconds() * 1000
	b.Extra["anon_peak_mib"], b.Extra["anon_growth_mib"] = mib(peak), mib(peak-before)
	return errors.Join(err, err2, errors.Join(failed...))
}
