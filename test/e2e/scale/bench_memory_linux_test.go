package scale

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// BenchmarkBusyShards measures the peak resident memory of the largest of three nodes, while 760 MiB are
// written to 16 shards. The nodes have no memory limit unless this process has one.
func BenchmarkBusyShards(b *testing.B) {
	const shards, callers, size = 16, 8, 16 << 10 // callers per shard
	const puts = 760 << 20 / (shards * callers * size)
	nodes := startOpen(b, 3, "--data-shards", fmt.Sprint(shards))
	clients := []*conclave.Client{nodes[0].dial(b, "default")}
	for i := 1; i < shards; i++ { // each goes to the shard with the fewest namespaces
		if _, err := clients[0].CreateNamespace(b.Context(), fmt.Sprint("ns", i)); err != nil {
			b.Fatal(err)
		}
		clients = append(clients, nodes[i%len(nodes)].dial(b, fmt.Sprint("ns", i)))
	}
	var writers sync.WaitGroup
	for caller := range shards * callers {
		writers.Go(func() {
			c, values, first := clients[caller%shards], newRandomValues(size), ""
			for i := range puts {
				value := values()
				if _, err := c.Put(b.Context(), fmt.Sprint(caller, "/", i), value); err != nil {
					b.Error(err)
					return
				}
				if i == 0 {
					first = value
				}
			}
			if kv, err := c.Get(b.Context(), fmt.Sprint(caller, "/", 0)); err != nil || string(kv.Value) != first {
				b.Errorf("caller %d does not read its first value: %v", caller, err)
			}
		})
	}
	writers.Wait()
	peak, last := 0.0, 0.0
	for _, n := range nodes {
		peak, last = max(peak, n.statusMiB(b, "VmHWM:")), max(last, n.statusMiB(b, "VmRSS:"))
	}
	b.ReportMetric(peak, "peak-MiB")
	b.ReportMetric(last, "final-MiB")
	b.ReportMetric(slices.Max(cpuTimes(b, nodes)).Seconds(), "busiest-CPU-s")
}

// statusMiB returns a size from the status file of the node's process.
func (n openNode) statusMiB(b *testing.B, field string) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if err != nil {
		b.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), field)
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		b.Fatal(err)
	}
	return kib / 1024
}
