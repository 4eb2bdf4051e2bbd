package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
)

// placeOpen starts nodes with placement.
func placeOpen(b *testing.B, size int, policy *conclavev1.SetPlacementRequest, flags ...string) ([]openNode, conclavev1connect.PlacementServiceClient) {
	nodes := startOpen(b, size, flags...)
	api := conclavev1connect.NewPlacementServiceClient(http.DefaultClient, nodes[0].ClientURL)
	testkit.Eventually(b, patience, func(context.Context) error {
		_, err := api.SetPlacement(b.Context(), policy)
		return err
	})
	awaitPlacement(b, api, settled)
	return nodes, api
}

// dial returns a client that only uses this node.
func (n openNode) dial(b *testing.B, namespace string) *conclave.Client {
	c, err := conclave.Dial(b.Context(), []string{n.ClientURL}, conclave.WithNamespace(namespace), conclave.WithFixedEndpoints(), conclave.WithRequestTimeout(time.Minute))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	return c
}

// leaderAndOutsider returns the leader of the first data shard, and a node without a replica of it.
func leaderAndOutsider(b *testing.B, nodes []openNode, api conclavev1connect.PlacementServiceClient) (leader, outside openNode) {
	shard := awaitPlacement(b, api, settled).GetShards()[0]
	for _, n := range nodes {
		name := n.Name
		if name == shard.GetLeader() {
			leader = n
		} else if !slices.ContainsFunc(shard.GetReplicas(), func(r *conclavev1.PlacedReplica) bool { return r.GetNode() == name }) {
			outside = n
		}
	}
	return leader, outside
}

// BenchmarkWithoutReplica compares the median latency of a lone caller at a node without a replica with
// that at the leader. The two take turns.
func BenchmarkWithoutReplica(b *testing.B) {
	nodes, api := placeOpen(b, 4, &conclavev1.SetPlacementRequest{Replicas: 3, Balance: new(false)})
	leader, outside := leaderAndOutsider(b, nodes, api)
	clients := [2]*conclave.Client{leader.dial(b, "default"), outside.dial(b, "default")}
	for _, op := range []string{"put", "get"} {
		var took [2][]time.Duration
		for i := range 6000 {
			var err error
			c, began := clients[i%2], time.Now()
			if op == "put" {
				_, err = c.Put(b.Context(), "k", "v")
			} else {
				_, err = c.Get(b.Context(), "k")
			}
			if took[i%2] = append(took[i%2], time.Since(began)); err != nil {
				b.Fatal(err)
			}
		}
		slices.Sort(took[0])
		slices.Sort(took[1])
		b.ReportMetric(float64(took[1][1500])/float64(took[0][1500]), op+"-ratio")
	}
}

// BenchmarkRepair measures how long after --repair-after the six replicas of 50 MiB of a dead node are replaced.
func BenchmarkRepair(b *testing.B) {
	const repairAfter = 5 * time.Second
	nodes, api := placeOpen(b, 4, &conclavev1.SetPlacementRequest{Replicas: 3, RepairAfter: durationpb.New(repairAfter)}, "--data-shards", "6")
	random := rand.NewChaCha8([32]byte{})
	for i, name := 0, "default"; i < 6; i, name = i+1, fmt.Sprint("ns", i+1) {
		if i > 0 {
			if _, err := nodes[0].dial(b, "default").CreateNamespace(b.Context(), name); err != nil {
				b.Fatal(err)
			}
		}
		c, value := nodes[0].dial(b, name), make([]byte, 512<<10)
		for key := range 100 {
			_, _ = random.Read(value) // which cannot fail
			if _, err := c.Put(b.Context(), fmt.Sprint(key), string(value)); err != nil {
				b.Fatal(err)
			}
		}
	}
	nodes[1].Kill() // alone in its zone, so it has every shard
	began := time.Now()
	awaitPlacement(b, api, func(p *conclavev1.GetPlacementResponse) error {
		if left := p.GetNodes()[1].GetReplicas(); left > 0 {
			return fmt.Errorf("%d replicas are left", left)
		}
		return nil
	})
	b.ReportMetric((time.Since(began) - repairAfter).Seconds(), "s-to-repair")
}

// BenchmarkBesideALargeDelete measures the slowest put in one shard while another deletes a million keys.
func BenchmarkBesideALargeDelete(b *testing.B) {
	nodes := startOpen(b, 3)
	large := nodes[0].dial(b, "default")
	if _, err := large.CreateNamespace(b.Context(), "quiet"); err != nil {
		b.Fatal(err)
	}
	var running sync.WaitGroup
	for caller := range 1000 {
		running.Go(func() {
			for i := range 1000 {
				if _, err := large.Put(b.Context(), fmt.Sprintf("k/%d/%d", i, caller), "v"); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	quiet, slowest := nodes[0].dial(b, "quiet"), time.Duration(0)
	deleting, deleted := context.WithCancel(b.Context())
	running.Go(func() {
		defer deleted()
		if _, err := large.Delete(b.Context(), "k/", conclave.WithPrefix()); err != nil {
			b.Error(err)
		}
	})
	defer running.Wait()
	for pause.For(deleting, time.Millisecond) {
		began := time.Now()
		if _, err := quiet.Put(b.Context(), "k", "v"); err != nil {
			b.Fatal(err)
		}
		slowest = max(slowest, time.Since(began))
	}
	b.ReportMetric(float64(slowest.Milliseconds()), "slowest-put-ms")
}

// BenchmarkFrozenLeader measures how long a read waits at a node without a replica when the leader freezes.
func BenchmarkFrozenLeader(b *testing.B) {
	nodes, api := placeOpen(b, 4, &conclavev1.SetPlacementRequest{Replicas: 3, Balance: new(false)})
	leader, outside := leaderAndOutsider(b, nodes, api)
	c := outside.dial(b, "default")
	if _, err := c.Put(b.Context(), "k", "v"); err != nil {
		b.Fatal(err)
	}
	if err := syscall.Kill(leader.PID(), syscall.SIGSTOP); err != nil {
		b.Fatal(err)
	}
	began := time.Now()
	if _, err := c.Get(b.Context(), "k"); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-to-read")
}
