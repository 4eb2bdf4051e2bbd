package cluster_test

import (
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

// farApart is a one-way delay that dominates the latency even on a busy machine.
const farApart = 40 * time.Millisecond

func farRig(t *testing.T) (*rig, *links) {
	t.Helper()
	network := newLinks(farApart)
	r := newRig(t, 3, network.configure, func(c *cluster.Config) { c.ElectionTicks = 200 })
	r.leadAll(r.nodes[0])
	for range 10 { // the window learns the latency
		r.nodes[0].put("k", "v")
	}
	return r, network
}

// A command does not wait for another entry's round trip.
func TestEntriesOverlap(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	r, _ := farRig(t)
	const puts = 20
	var (
		mu      sync.Mutex
		entries = map[uint64]bool{}
		all     sync.WaitGroup
	)
	began := time.Now()
	for i := range puts {
		all.Go(func() {
			index := r.nodes[0].put(numbered("k", i), "v").GetIndex()
			mu.Lock()
			defer mu.Unlock()
			entries[index] = true
		})
		pause.For(t.Context(), 2*farApart/puts)
	}
	all.Wait()
	if serial := int(time.Since(began) / (2 * farApart)); len(entries) <= serial {
		t.Errorf("%d entries in the time of %d round trips", len(entries), serial)
	}
}

// Raft drops entries during a leadership transfer, and accepts later ones when it aborts the transfer. The
// commands still take effect once, in the order of their submission.
func TestOrderAcrossDroppedEntries(t *testing.T) {
	testtier.Slow(t)
	r, network := farRig(t)
	n, before := r.nodes[0], terms(r.nodes[0])
	network.set(refusing, ways(r.nodes[:1], r.nodes[2:])...)
	first := n.put("k", "v").GetRevision()

	var places []leader.Pending
	for i := range 300 {
		if i == 20 {
			if err := cluster.RequestTransfer(n.Cluster, shard, r.nodes[2].Cluster); err != nil {
				t.Fatal(err)
			}
		}
		command, err := putCommand("k", "v").MarshalVT()
		if err == nil {
			places, err = cluster.LeaderOf(n.Cluster, shard).Submit(places, [][]byte{command}, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		pause.For(t.Context(), 5*time.Millisecond)
	}
	for i, place := range places {
		result, err := cluster.LeaderOf(n.Cluster, shard).Wait(within(t), place)
		if want := first + 1 + int64(i); err != nil || result.GetRevision() != want {
			t.Fatalf("command %d has revision %d, %v, want %d; terms %v, before %v", i, result.GetRevision(), err, want, terms(n), before)
		}
	}
	if got, want := n.put("k", "v").GetRevision(), first+int64(len(places))+1; got != want {
		t.Errorf("the next revision is %d, want %d", got, want)
	}
}
