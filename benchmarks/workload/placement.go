package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// The load of scaleOut is the same for every size, because the size of a batch decides the cost of a put.
const (
	scaleShards  = 18
	scaleCallers = 256 // per shard
	// scaleCPU is each node's percentage of one core.
	scaleCPU = 10
)

// placements are the measurements of docs/scaling.md.
func placements() []Workload {
	return []Workload{scaleOut(3), scaleOut(6), scaleOut(9), largest(30, 30, 30), largest(6, 128, 128), largest(3, 16, 10_000)}
}

// scaleOut measures puts with a fixed CPU quota for each node.
func scaleOut(nodes int) Workload {
	return Workload{
		Name: fmt.Sprint("scale-out-", nodes), Title: fmt.Sprintf("Put, %d nodes with %d %% of a core each", nodes, scaleCPU),
		Group: "placement", Nodes: nodes, Zones: 3, Alone: true, Duration: 20 * time.Second, Run: runScaleOut,
		Flags: []string{"--heartbeat-interval=1000", "--election-timeout=10000", "--snapshot-count=20000", "--data-shards=16"},
		Figures: []Figure{
			Rate, extra("busiest_us", "CPU time of the busiest node", "µs"), extra("fullest_percent", "state on the fullest node", "%"),
		},
	}
}

func runScaleOut(ctx context.Context, b *Bench) error {
	p := newPlaced(b)
	defer p.close()
	if err := p.build(ctx, scaleShards, scaleShards); err != nil {
		return err
	}
	if err := b.Cluster.LimitCPU(scaleCPU); err != nil {
		return err
	}
	b.Warmup *= 10 // the nodes have a tenth of a core
	used := watchNodes(b)
	value := valueOf(100)
	err := b.loop(ctx, scaleShards*scaleCallers, func(caller int) (operation, error) {
		client, key := p.clients[caller%scaleShards], fmt.Sprint("key", caller)
		return func() error {
			_, err := client.Put(ctx, key, value)
			return err
		}, nil
	})
	if err != nil {
		return err
	}
	b.Extra["busiest_us"] = float64(used.CPU.Microseconds()) / float64(b.Operations())
	placement, err := p.await(ctx, settled)
	if err != nil {
		return err
	}
	all, byNode := int64(0), make(map[string]int64)
	for _, s := range placement.GetShards() {
		all += s.GetSizeBytes()
		for _, r := range s.GetReplicas() {
			byNode[r.GetNode()] += s.GetSizeBytes()
		}
	}
	b.Extra["fullest_percent"] = 100 * float64(slices.Max(slices.Collect(maps.Values(byNode)))) / float64(all)
	return nil
}

// largest measures idle nodes at an upper end of the supported range, after a write to each shard.
func largest(nodes, shards, namespaces int) Workload {
	return Workload{
		Name:  fmt.Sprintf("largest-%d-%d-%d", nodes, shards, namespaces),
		Title: fmt.Sprintf("%d idle nodes, %d shards, %s", nodes, shards, many(namespaces, "namespace")),
		Group: "placement", Nodes: nodes, Zones: 3, Alone: true, Duration: 5 * time.Second,
		// The machine has much less CPU time than the nodes would have.
		Flags:   []string{"--heartbeat-interval=500", "--election-timeout=5000"},
		Figures: []Figure{extra("busiest_percent", "CPU of the busiest node", "%"), extra("largest_mib", "memory of the largest node", "MiB")},
		Run: func(ctx context.Context, b *Bench) error {
			p := newPlaced(b)
			defer p.close()
			if err := p.build(ctx, shards, namespaces); err != nil {
				return err
			}
			p.close()
			used := watchNodes(b)
			b.Start(ctx)
			<-b.Done()
			b.Extra["busiest_percent"] = 100 * used.CPU.Seconds() / b.Duration.Seconds()
			b.Extra["largest_mib"] = mib(used.Resident)
			return nil
		},
	}
}

// watchNodes returns the most CPU time that one node uses in the window, and the most memory that one has at its
// end. The result is valid once the window is done.
func watchNodes(b *Bench) *system.Usage {
	var most system.Usage
	var before []system.Usage
	opened, closed := b.Opened, b.Closed
	b.Opened = func() {
		opened()
		var err error
		before, err = b.Cluster.NodeUsages()
		b.Fail(err)
	}
	b.Closed = func() {
		closed()
		after, err := b.Cluster.NodeUsages()
		b.Fail(err)
		for i := range min(len(before), len(after)) {
			most.CPU, most.Resident = max(most.CPU, after[i].CPU-before[i].CPU), max(most.Resident, after[i].Resident)
		}
	}
	return &most
}
