package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
	conclave "github.com/conclavehq/conclave/sdk"
)

var (
	longestWait = extra("longest_put_ms", "stall", "ms")
	anonPeak    = extra("anon_peak_mib", "anonymous memory", "MiB")
	anonGrowth  = extra("anon_growth_mib", "memory growth", "MiB")
)

// bounds are large operations and their effect on memory and on other clients.
func bounds() []Workload {
	all := []Workload{{
		Name: "bounds-compact", Title: "Compact 500,000 versions", Run: runCompact, EtcdClient: true,
		Figures: []Figure{longestWait},
	}, {
		Name: "bounds-delete", Title: "Delete a prefix of 250,000 keys", Run: runDelete,
		Figures: []Figure{longestWait, anonGrowth},
	}, {
		Name: "bounds-rebalance", Title: "500 members join a group of 500", Alone: true,
		Run:     func(ctx context.Context, b *Bench) error { return observeScenario(ctx, b, rebalance, 1000) },
		Figures: []Figure{longestWait},
	}, {
		Name: "bounds-chain", Title: "Lock at the end of a chain of 1,000 waits", Alone: true,
		Run:     func(ctx context.Context, b *Bench) error { return observeScenario(ctx, b, chain, 1000) },
		Figures: []Figure{longestWait},
	}, overwrite(0), overwrite(256), overwrite(512), shards(0), shards(256), console(), {
		Name: "bounds-steady", Title: "500 puts a second, 3 nodes", Nodes: 3, EtcdClient: true, Run: runSteady,
		Figures: []Figure{resident, anonPeak},
	}, {
		Name: "bounds-values", Title: "Write 50,000 keys of 3 kB, 3 nodes", Nodes: 3, EtcdClient: true,
		Run:     func(ctx context.Context, b *Bench) error { return runOverwrite(ctx, b, 50_000, 3000, 1) },
		Figures: []Figure{resident, anonPeak},
	}}
	for i := range all {
		all[i].Group, all[i].Nodes = "bounds", max(all[i].Nodes, 1)
	}
	return all
}

// limited gives a workload a memory limit in MiB. A limit of 0 leaves the default.
func limited(w Workload, limit int) Workload {
	w.Figures = []Figure{anonPeak}
	if limit > 0 {
		w.Name, w.Title = fmt.Sprint(w.Name, "-", limit), fmt.Sprintf("%s, limit of %d MiB", w.Title, limit)
		w.Flags, w.Alone = append(w.Flags, fmt.Sprintf("--memory-limit=%dMiB", limit)), true
	}
	return w
}

func overwrite(limit int) Workload {
	return limited(Workload{
		Name: "bounds-overwrite", Title: "Overwrite 30 MiB five times", EtcdClient: true,
		Run: func(ctx context.Context, b *Bench) error { return runOverwrite(ctx, b, 30_000, 1<<10, 5) },
	}, limit)
}

func shards(limit int) Workload {
	return limited(Workload{
		Name: "bounds-shards", Title: "Write 760 MiB to 16 shards", Alone: true, Run: runShards,
		Flags: []string{fmt.Sprint("--data-shards=", busyShards)},
	}, limit)
}

func runCompact(ctx context.Context, b *Bench) error {
	for range 6 {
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
	const keys = 250_000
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
			err := parallel(ctx, keys, func(ctx context.Context, i int) error {
				_, err := b.Client(i).Put(ctx, key(i), valueOf(size))
				return err
			})
			if err != nil {
				return err
			}
			if err := compactAll(ctx, b, bulk); err != nil {
				return err
			}
		}
		return nil
	})
}

func runSteady(ctx context.Context, b *Bench) error {
	const puts, every = 5000, 2 * time.Millisecond
	return b.sampleMemory(func() error {
		tick := time.NewTicker(every)
		defer tick.Stop()
		return parallel(ctx, puts, func(ctx context.Context, i int) error {
			<-tick.C
			_, err := b.Client(i).Put(ctx, key(i), valueOf(valueSize))
			return err
		})
	})
}

const busyShards = 16

func runShards(ctx context.Context, b *Bench) error {
	const size = 4 << 10
	return withStage(ctx, b, func(s *stage) error {
		var clients []*conclave.Client
		for i := range busyShards { // each goes to the shard with the fewest namespaces
			name := fmt.Sprint("n", i)
			if _, err := s.CreateNamespace(ctx, name); err != nil {
				return err
			}
			c, err := conclave.Dial(ctx, b.Cluster.Endpoints(), conclave.WithNamespace(name))
			if err != nil {
				return err
			}
			defer c.Close()
			clients = append(clients, c)
		}
		return b.observe(ctx, func(system.Bulk) error {
			return parallel(ctx, 760<<20/size, func(ctx context.Context, i int) error {
				_, err := clients[i%busyShards].Put(ctx, key(i), valueOf(size))
				return err
			})
		})
	})
}

// observeScenario observes the operation of a scenario.
func observeScenario(ctx context.Context, b *Bench, prepare scenario, size int) error {
	return withStage(ctx, b, func(s *stage) error {
		operation, err := prepare(s, size)
		if err != nil {
			return err
		}
		return b.observe(ctx, func(system.Bulk) error { return operation() })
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
