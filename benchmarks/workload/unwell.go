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
	// A fault is measured from unwellAfter, for unwellFor, with unwellRate puts a second that time out after unwellTimeout.
	unwellAfter, unwellFor, unwellTimeout = 10 * time.Second, 5 * time.Second, 5 * time.Second
	unwellRate                            = 50
)

// fault keeps a node unwell until ctx is done.
type fault func(ctx context.Context, c *system.Cluster, node int) error

func unwellNodes() (all []Workload) {
	slower := []Figure{extra("unwell_ms", "median put", "ms"), extra("unwell_ratio", "÷ that with the node stopped", "")}
	delaySyncs := func(delay time.Duration) fault {
		return func(ctx context.Context, c *system.Cluster, node int) error { return c.DelaySyncs(ctx, node, delay) }
	}
	for _, f := range []struct {
		name, title string
		fault       fault
	}{
		{"disk", "fsync takes 300 ms", delaySyncs(300 * time.Millisecond)},
		{"cpu", "10 % of a CPU", func(ctx context.Context, c *system.Cluster, node int) error { return c.Throttle(ctx, node) }},
		{"links", "its links have 200 ms more", func(ctx context.Context, c *system.Cluster, node int) error {
			return c.DelayLinks(ctx, node, 200*time.Millisecond)
		}},
		{"hung", "its disk hangs, etcd's client", delaySyncs(time.Hour)},
	} {
		for next, role := range []string{"leader", "follower"} {
			w := Workload{
				Name: "unwell-" + f.name + "-" + role, Title: "One " + role + ": " + f.title, Nodes: 3, RoundTrip: 2 * time.Millisecond, Figures: slower,
				Run: func(ctx context.Context, b *Bench) error { return runUnwell(ctx, b, f.fault, next) },
			}
			if f.name == "hung" {
				w.EtcdClient, w.Figures = true, []Figure{extra("unwell_failed", "failed puts", "%")}
			}
			all = append(all, w)
		}
	}
	return all
}

// runUnwell measures puts while a node is unwell, and then while it is stopped. That node is the leader, or the next one.
func runUnwell(ctx context.Context, b *Bench, f fault, next int) error {
	leader, err := b.Cluster.Leader(ctx)
	if err != nil {
		return err
	}
	node := (leader + next) % 3
	faulty, cure := context.WithCancel(ctx)
	var injecting errgroup.Group
	injecting.Go(func() error { return f(faulty, b.Cluster, node) })
	b.Extra["unwell_ms"], b.Extra["unwell_failed"] = putsAfterFault(ctx, b)
	cure()
	if err := errors.Join(injecting.Wait(), b.Cluster.Kill(node)); err != nil {
		return err
	}
	stopped, _ := putsAfterFault(ctx, b)
	b.Extra["unwell_ratio"] = b.Extra["unwell_ms"] / stopped
	return b.Cluster.Revive(ctx, node)
}

// putsAfterFault returns the median latency in milliseconds, and the percentage of failed puts.
func putsAfterFault(ctx context.Context, b *Bench) (median, failed float64) {
	var mu sync.Mutex // protects latencies and failed
	var latencies []float64
	from := time.Now().Add(unwellAfter)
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
	pause.For(ctx, unwellAfter+unwellFor)
	if stop(); len(latencies) == 0 {
		return math.NaN(), math.NaN()
	}
	return measure.Median(latencies), 100 * failed / float64(len(latencies))
}
