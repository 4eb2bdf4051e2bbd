package scale

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The load of BenchmarkScaleOut is the same for every size, because the size of a batch decides the
// cost of a put.
const (
	benchShards  = 18
	benchCallers = 256 // per shard
	// cpuPercent is each node's share of one core.
	cpuPercent = 10
)

// BenchmarkScaleOut measures puts with a fixed CPU quota for each node. It needs root and version 1 of
// the cpu control group. Run it with -benchtime 1x.
func BenchmarkScaleOut(b *testing.B) {
	for _, size := range []int{3, 6, 9} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			nodes := startOpen(b, size, "--data-shards", "16", "--heartbeat-interval", "1000", "--election-timeout", "10000")
			api := conclavev1connect.NewPlacementServiceClient(http.DefaultClient, nodes[0].ClientURL)
			testkit.Eventually(b, patience, func(context.Context) error {
				_, err := api.SetPlacement(b.Context(), &conclavev1.SetPlacementRequest{Replicas: 3})
				return err
			})
			if _, err := api.AddShards(b.Context(), &conclavev1.AddShardsRequest{Count: benchShards - 16}); err != nil {
				b.Fatal(err)
			}
			clients := dialShards(b, nodes)
			awaitPlacement(b, api, func(p *conclavev1.GetPlacementResponse) error { return errors.Join(spread(p), leadersSpread(p)) })
			for _, n := range nodes {
				n.limit(b)
			}

			var puts atomic.Int64
			ctx, stop := context.WithCancel(b.Context())
			var callers sync.WaitGroup
			for i := range benchShards * benchCallers {
				callers.Go(func() { putUntilDone(ctx, b, clients[i%benchShards], fmt.Sprint("key", i), &puts) })
			}
			pause.For(ctx, 10*time.Second) // warm-up
			began, first, before := time.Now(), puts.Load(), cpuTimes(b, nodes)
			pause.For(ctx, 20*time.Second)
			took, done, busiest := time.Since(began), float64(puts.Load()-first), time.Duration(0)
			for i, after := range cpuTimes(b, nodes) {
				busiest = max(busiest, after-before[i])
			}
			stop()
			callers.Wait()
			b.ReportMetric(done/took.Seconds(), "puts/s")
			b.ReportMetric(float64(busiest.Microseconds())/done, "busiest-µs/put")
			b.ReportMetric(fullestShare(awaitPlacement(b, api, settled)), "fullest-share")
		})
	}
}

func putUntilDone(ctx context.Context, b *testing.B, c *conclave.Client, key string, puts *atomic.Int64) {
	for value := strings.Repeat("v", 100); ; puts.Add(1) {
		if _, err := c.Put(ctx, key, value); err != nil {
			if ctx.Err() == nil {
				b.Error(err)
			}
			return
		}
	}
}

// fullestShare returns the largest part of the state of all shards that one node has.
func fullestShare(p *conclavev1.GetPlacementResponse) float64 {
	all, byNode := int64(0), make(map[string]int64)
	for _, s := range p.GetShards() {
		all += s.GetSizeBytes()
		for _, r := range s.GetReplicas() {
			byNode[r.GetNode()] += s.GetSizeBytes()
		}
	}
	return float64(slices.Max(slices.Collect(maps.Values(byNode)))) / float64(all)
}

// openNode is a node without TLS and authentication.
type openNode struct{ *profile.Node }

func startOpen(b *testing.B, size int, flags ...string) []openNode {
	return startProgram(b, launch.Conclave.Path(b), size, func(node int) []string { return append(zoneFlags(node), flags...) })
}

func startProgram(b *testing.B, program string, size int, flags func(node int) []string) (nodes []openNode) {
	for _, n := range profile.ForTest(b, profile.Config{Open: true, Binary: program, Size: size, NodeFlags: flags}).Nodes {
		nodes = append(nodes, openNode{n})
	}
	return nodes
}

// dialShards creates a namespace in each shard, and returns a client of each.
func dialShards(b *testing.B, nodes []openNode) (clients []*conclave.Client) {
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, n.ClientURL)
	}
	api := conclavev1connect.NewNamespaceServiceClient(http.DefaultClient, endpoints[0])
	for i, name := 0, "default"; i < benchShards; i, name = i+1, fmt.Sprint("ns", i+1) {
		if i > 0 {
			if _, err := api.CreateNamespace(b.Context(), &conclavev1.CreateNamespaceRequest{Name: name}); err != nil {
				b.Fatal(err)
			}
		}
		c, err := conclave.Dial(b.Context(), endpoints, conclave.WithNamespace(name), conclave.WithRequestTimeout(time.Minute))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = c.Close() })
		clients = append(clients, c)
	}
	return clients
}

// limit puts the node in a control group with cpuPercent of a core.
func (n openNode) limit(b *testing.B) {
	dir := fmt.Sprint("/sys/fs/cgroup/cpu/conclave-scale-", n.PID())
	if err := os.Mkdir(dir, 0o755); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		n.Kill()
		if err := os.Remove(dir); err != nil {
			b.Error(err)
		}
	})
	for _, setting := range [][2]string{{"cpu.cfs_quota_us", fmt.Sprint(cpuPercent * 1000)}, {"cgroup.procs", fmt.Sprint(n.PID())}} {
		if err := os.WriteFile(filepath.Join(dir, setting[0]), []byte(setting[1]), 0o644); err != nil {
			b.Fatal(err)
		}
	}
}

// cpuTimes returns the CPU time that each node has used.
func cpuTimes(b *testing.B, nodes []openNode) (times []time.Duration) {
	const tick = 10 * time.Millisecond
	for _, n := range nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		if err != nil {
			b.Fatal(err)
		}
		var user, system time.Duration
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')'):]))
		if _, err := fmt.Sscan(fields[12]+" "+fields[13], &user, &system); err != nil {
			b.Fatal(err)
		}
		times = append(times, (user+system)*tick)
	}
	return times
}
