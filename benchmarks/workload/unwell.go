package workload

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// Puts are measured for unwellFor, from unwellAfter into a fault, or from stoppedAfter a kill.
	unwellAfter, stoppedAfter, unwellFor = 10 * time.Second, 3 * time.Second, 4 * time.Second
	// There are unwellRate puts a second, which time out after unwellTimeout.
	unwellRate, unwellTimeout = 50, 5 * time.Second
)

// fault keeps a node unwell until ctx is done.
type fault func(ctx context.Context, c *system.Cluster, node int) error

func unwellNodes() (all []Workload) {
	// add adds a workload for the leader and one for a follower.
	add := func(name, title string, w Workload, run func(context.Context, *Bench, fault, int) error, f fault) {
		for next, role := range []string{"leader", "follower"} {
			w.Name, w.Title, w.Nodes, w.RoundTrip = "unwell-"+name+"-"+role, "One "+role+": "+title, 3, 2*time.Millisecond
			w.Run = func(ctx context.Context, b *Bench) error {
				leader, err := b.Cluster.Leader(ctx)
				if err != nil {
					return err
				}
				return run(ctx, b, f, (leader+next)%3)
			}
			all = append(all, w)
		}
	}
	delaySyncs := func(delay time.Duration) fault {
		return func(ctx context.Context, c *system.Cluster, node int) error { return c.DelaySyncs(ctx, node, delay) }
	}
	slower := Workload{Figures: []Figure{extra("unwell_ms", "median put", "ms"), extra("unwell_ratio", "÷ that with the node stopped", "")}}
	add("disk", "fsync takes 300 ms", slower, compareWithStopped, delaySyncs(300*time.Millisecond))
	add("cpu", "10 % of a CPU", slower, compareWithStopped, func(ctx context.Context, c *system.Cluster, node int) error {
		return c.Throttle(ctx, node)
	})
	add("links", "its links have 200 ms more", slower, compareWithStopped, func(ctx context.Context, c *system.Cluster, node int) error {
		return c.DelayLinks(ctx, node, 200*time.Millisecond)
	})
	failed := []Figure{extra("unwell_failed", "failed puts", "%")}
	add("space", "32 MiB of disk space left", Workload{Figures: failed, OwnDisks: true}, runUnwell, func(ctx context.Context, c *system.Cluster, node int) error {
		return c.FillDisk(ctx, node, 32<<20)
	})
	add("hung", "its disk hangs, etcd's client", Workload{Figures: failed, EtcdClient: true}, runUnwell, delaySyncs(time.Hour))
	return all
}

// runUnwell measures puts while a node is unwell.
func runUnwell(ctx context.Context, b *Bench, f fault, node int) error {
	faulty, cure := context.WithCancel(ctx)
	var injecting errgroup.Group
	injecting.Go(func() error { return f(faulty, b.Cluster, node) })
	b.Extra["unwell_ms"], b.Extra["unwell_failed"] = putsAfter(ctx, b, unwellAfter)
	cure()
	return injecting.Wait()
}

// compareWithStopped is runUnwell, and then measures puts while the node is stopped.
func compareWithStopped(ctx context.Context, b *Bench, f fault, node int) error {
	if err := errors.Join(runUnwell(ctx, b, f, node), b.Cluster.Kill(node)); err != nil {
		return err
	}
	stopped, _ := putsAfter(ctx, b, stoppedAfter)
	b.Extra["unwell_ratio"] = b.Extra["unwell_ms"] / stopped
	return b.Cluster.Revive(ctx, node)
}

// putsAfter returns the median latency in milliseconds, and the percentage of failed puts, of those that start after a warm-up.
func putsAfter(ctx context.Context, b *Bench, warmup time.Duration) (median, failed float64) {
	var mu sync.Mutex // protects latencies and failed
	var latencies []float64
	from := time.Now().Add(warmup)
	stop := inBackground(ctx, unwellRate, func(n int) {
		ctx, cancel := context.WithTimeout(ctx, unwellTimeout)
		defer cancel()
		began := time.Now()
		_, err := b.Client(0).Put(ctx, key(n%networkKeys), valueOf(valueSize))
		mu.Lock()
		defer mu.Unlock()
		if began.After(from) {
			if latencies = append(latencies, time.Since(began).Seconds()*1000); err != nil {
				failed++
			}
		}
	})
	pause.For(ctx, warmup+unwellFor)
	if stop(); len(latencies) == 0 {
		return math.NaN(), math.NaN()
	}
	return measure.Median(latencies), 100 * failed / float64(len(latencies))
}
