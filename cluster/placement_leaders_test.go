package cluster_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// etcd clients that require a leader are rejected by a node that knows none.
func TestReadyNodeKnowsRemoteLeaders(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	_, without := r.split(shard)
	outside := without[0]
	outside.stop()
	outside.start()
	outside.WaitReady()
	if standing := outside.RaftView(shard); standing.LeaderID == 0 || standing.Term == 0 {
		t.Errorf("standing: %+v", standing)
	}
}

// The node starts its data replica without knowing of placement, and that replica gets no leader.
func TestNodeWasDownWhenPlacementBegan(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 4, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 20, 5 })
	a, down := r.nodes[0], r.nodes[3]
	a.put("k", "v")
	down.kill()
	testkit.Eventually(t, patience, func(context.Context) error { // otherwise the planner may keep its replicas
		for _, n := range r.nodes[:3] {
			for _, peer := range n.Governor().Placement().Nodes {
				if peer.Reachable == (peer.Name == down.Config.Name) {
					return fmt.Errorf("node %s sees %+v", n.Config.Name, peer)
				}
			}
		}
		return nil
	})
	r.place(api.PlacementChange{Replicas: 3, Balance: new(false)})
	r.placed(r.nodes[:3]...)
	for i := range 100 { // so that it needs a snapshot, and registers before it has caught up
		if _, err := a.CreateNamespace(within(t), numbered("ns", i), api.NamespaceOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	down.start()
	down.WaitReady()
	down.wantValue("k", "v", api.ReadOptions{})
	r.placed()
}
