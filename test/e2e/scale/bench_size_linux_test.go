package scale

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// BenchmarkSize measures idle nodes at the upper ends of the supported range, after a write to each shard.
func BenchmarkSize(b *testing.B) {
	for _, size := range []struct{ nodes, shards, namespaces int }{{6, 128, 128}, {30, 30, 30}, {3, 16, 10_000}} {
		b.Run(fmt.Sprintf("nodes=%d,shards=%d,namespaces=%d", size.nodes, size.shards, size.namespaces), func(b *testing.B) {
			// The machine has much less CPU time than the nodes would have.
			nodes, api := placeOpen(b, size.nodes, &conclavev1.SetPlacementRequest{Replicas: 3}, "--heartbeat-interval", "500", "--election-timeout", "5000")
			for left := size.shards - 2; left > 0; left -= 16 {
				if _, err := api.AddShards(b.Context(), &conclavev1.AddShardsRequest{Count: int32(min(left, 16))}); err != nil {
					b.Fatal(err)
				}
			}
			began := time.Now()
			createNamespaces(b, nodes[0], size.namespaces)
			b.ReportMetric(time.Since(began).Seconds(), "s-to-create")
			awaitPlacement(b, api, func(p *conclavev1.GetPlacementResponse) error { return errors.Join(spread(p), leadersSpread(p)) })
			for i := 1; i < size.shards; i++ {
				c := nodes[i%size.nodes].dial(b, fmt.Sprint("ns", i))
				if _, err := c.Put(b.Context(), "k", "v"); err != nil {
					b.Fatal(err)
				}
				_ = c.Close()
			}

			const window = 5 * time.Second
			before := cpuTimes(b, nodes)
			pause.For(b.Context(), window)
			var busy []time.Duration
			var resident []int
			for i, after := range cpuTimes(b, nodes) {
				busy, resident = append(busy, after-before[i]), append(resident, nodes[i].residentPages(b))
			}
			b.ReportMetric(100*float64(slices.Max(busy))/float64(window), "idle-%-of-core")
			b.ReportMetric(float64(slices.Max(resident)*os.Getpagesize()>>20), "resident-MiB")
		})
	}
}

// createNamespaces creates ns1, ns2 and so on until there are count, with default.
func createNamespaces(b *testing.B, n openNode, count int) {
	const callers = 8
	transport := &http.Transport{MaxIdleConnsPerHost: callers}
	defer transport.CloseIdleConnections()
	api := conclavev1connect.NewNamespaceServiceClient(&http.Client{Transport: transport}, n.ClientURL)
	var creating sync.WaitGroup
	for caller := range callers {
		creating.Go(func() {
			for i := 1 + caller; i < count; i += callers {
				if _, err := api.CreateNamespace(b.Context(), &conclavev1.CreateNamespaceRequest{Name: fmt.Sprint("ns", i)}); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	creating.Wait()
}

func (n openNode) residentPages(b *testing.B) (resident int) {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.PID()))
	if err == nil {
		_, err = fmt.Sscan(string(statm), new(int), &resident)
	}
	if err != nil {
		b.Fatal(err)
	}
	return resident
}
