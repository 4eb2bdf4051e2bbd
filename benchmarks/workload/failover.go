package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// kills is how often one run kills the leader.
	kills = 3
	// probeRate is how many puts a second a client starts that does not retry.
	probeRate = 200
	// outageLimit bounds the wait for a new leader.
	outageLimit = 20 * time.Second
)

var outage = extra("outage_ms", "until the next write", "ms")

func failovers() []Workload {
	row := func(name, title string, nodes int, rate float64, etcdClient bool) Workload {
		return Workload{
			Name: "failover-" + name, Title: "Leader killed, " + title, Nodes: nodes, EtcdClient: etcdClient,
			Figures: []Figure{outage},
			Run:     func(ctx context.Context, b *Bench) error { return runFailover(ctx, b, rate) },
		}
	}
	all := []Workload{
		row("idle", "idle", 3, 0, false),
		row("load", "2,000 puts a second", 3, 2000, false),
		row("5-nodes", "five nodes", 5, 0, false),
		row("etcd", "etcd's client, TLS and authentication", 3, usualRate, true),
	}
	all[3].Production = true
	return all
}

// runFailover kills the leader repeatedly, while a client makes rate puts a second.
func runFailover(ctx context.Context, b *Bench, rate float64) error {
	var outages []float64
	for range kills {
		leader, err := b.Cluster.Leader(ctx)
		if err != nil {
			return err
		}
		took, err := killLeader(ctx, b, leader, rate)
		if err := errors.Join(err, b.Cluster.Revive(ctx, leader)); err != nil {
			return err
		}
		outages = append(outages, took.Seconds()*1000)
	}
	b.Extra["outage_ms"], b.Extra["longest_outage_ms"] = measure.Median(outages), slices.Max(outages)
	return nil
}

// killLeader kills a node, and returns how long it takes until a put succeeds that began afterwards.
func killLeader(ctx context.Context, b *Bench, leader int, rate float64) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, outageLimit)
	client := b.Client(0)
	if rate > 0 {
		// Puts in flight during a failover may fail.
		defer inBackground(ctx, rate, func(n int) { _, _ = client.Put(ctx, key(n%networkKeys), valueOf(valueSize)) })()
	}
	defer cancel()
	_, err := client.Put(ctx, "probe", "")
	pause.For(ctx, time.Second) // for the load to begin, and the last node to catch up
	began := time.Now()
	if err := errors.Join(err, b.Cluster.Kill(leader)); err != nil {
		return 0, err
	}
	if system.Retries(client) {
		_, err := client.Put(ctx, "probe", "")
		return time.Since(began), err
	}
	first := make(chan time.Duration, 1)
	arrivals(ctx, probeRate, func(int) {
		if _, err := client.Put(ctx, "probe", ""); err == nil {
			select {
			case first <- time.Since(began):
				cancel()
			default:
			}
		}
	})
	if len(first) == 0 {
		return 0, fmt.Errorf("no put succeeded within %s", outageLimit)
	}
	return <-first, nil
}
