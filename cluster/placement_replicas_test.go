package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// replicated waits until some nodes agree that each shard has a leader and count voters in three
// zones, all among them.
func (r *rig) replicated(count int, nodes []*node) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, n := range nodes {
			for _, s := range n.Governor().Placement().Shards {
				zones := make(map[string]int)
				for _, replica := range s.Replicas {
					if replica.Role == "voting" && slices.Contains(nodes, r.node(replica.Node)) {
						zones[r.node(replica.Node).Config.Zone]++
					} else {
						return fmt.Errorf("node %s: not settled: %+v", n.Config.Name, s)
					}
				}
				if len(s.Replicas) != count || len(zones) != 3 || s.Leader == "" || hosts(s, n) != n.HasReplica(s.ID) {
					return fmt.Errorf("node %s: want %d replicas in three zones: %+v", n.Config.Name, count, s)
				}
			}
		}
		return nil
	})
}

// equalReplicas checks that a shard has count replicas with the same hash.
func (n *node) equalReplicas(count int) {
	n.rig.t.Helper()
	_, hashes, err := n.Hash(within(n.rig.t), shard)
	differs := func(h cluster.NodeHash) bool { return h.Err != nil || h.Hash != hashes[0].Hash }
	if err != nil || len(hashes) != count || slices.ContainsFunc(hashes, differs) {
		n.rig.t.Errorf("hashes of %d replicas: %+v, %v", count, hashes, err)
	}
}

func inThreeZones(c *cluster.Config) { c.Zone = fmt.Sprint("z", (c.Name[0]-'a')%3) }

// Promise D4.
func TestChangeReplicaCountUnderLoad(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 7, inThreeZones, func(c *cluster.Config) { c.ElectionTicks = 200 })
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for _, n := range r.nodes {
		writers.Go(func() { writeAndRead(ctx, t, n) })
	}
	for _, count := range []int{5, 7, 5, 3, 7, 3} {
		r.place(api.PlacementChange{Replicas: count})
		r.replicated(count, r.nodes)
		r.nodes[0].equalReplicas(count)
	}
	r.placed()
}

func TestFiveReplicasSurviveTwoFailures(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 7, inThreeZones)
	r.place(api.PlacementChange{Replicas: 5})
	r.replicated(5, r.nodes)
	r.nodes[0].putIn("default", "k", "before")
	with, _ := r.split(shard)
	leader := r.leader(r.nodes[0], shard)
	second := with[slices.IndexFunc(with, func(n *node) bool { return n.Config.Zone != leader.Config.Zone })]
	alive := slices.DeleteFunc(r.others(leader), func(n *node) bool { return n == second })
	leader.kill()
	second.kill()
	for _, n := range alive {
		n.wantIn("default", "k", "before")
		n.putIn("default", n.Config.Name, "v")
	}

	testkit.Eventually(t, patience, func(context.Context) error {
		_, err := alive[0].Governor().SetPlacement(within(t), api.PlacementChange{RepairAfter: 100 * time.Millisecond})
		return err
	})
	r.replicated(5, alive)
	alive[0].equalReplicas(5)
	r.startAll(leader, second)
	r.place(api.PlacementChange{Replicas: 3, RepairAfter: time.Minute})
	r.placed()
	leader.wantIn("default", alive[0].Config.Name, "v")
}
