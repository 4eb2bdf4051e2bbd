package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// newPlacedRig starts nodes and enables placement with three replicas and without balancing.
func newPlacedRig(t *testing.T, size int, change ...func(*cluster.Config)) *rig {
	t.Helper()
	r := newRig(t, size, change...)
	// The planner retires the replicas of an unreachable node first, which would leave an uneven layout.
	testkit.Eventually(t, patience, func(context.Context) error {
		for _, n := range r.nodes {
			seen := n.Governor().Placement().Nodes
			if len(seen) != size || slices.ContainsFunc(seen, func(other api.PlacedNode) bool { return !other.Reachable }) {
				return fmt.Errorf("node %s does not reach all nodes: %+v", n.Config.Name, seen)
			}
		}
		return nil
	})
	r.place(api.PlacementChange{Replicas: 3, Balance: new(false)})
	r.placed()
	return r
}

func (r *rig) place(change api.PlacementChange) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error { return second(r.nodes[0].Governor().SetPlacement(within(r.t), change)) }) // until all have registered
}

// placed waits until each shard has three voters and a leader, and each of the nodes, which default to
// all, has exactly the state directories that the table gives it.
func (r *rig) placed(nodes ...*node) {
	r.t.Helper()
	if nodes == nil {
		nodes = r.nodes
	}
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, n := range nodes {
			if err := n.matchesTable(); err != nil {
				return fmt.Errorf("node %s: %w", n.Config.Name, err)
			}
		}
		return nil
	})
}

func (n *node) matchesTable() error {
	placement, want := n.Governor().Placement(), 1
	for _, s := range placement.Shards {
		moving := slices.ContainsFunc(s.Replicas, func(r api.PlacedReplica) bool { return r.Role != "voting" || !r.Reachable })
		if placement.Replicas == 0 || moving || len(s.Replicas) != 3 || s.Leader == "" || s.Creating || hosts(s, n) != n.HasReplica(s.ID) {
			return fmt.Errorf("not settled: %+v", s)
		}
		if hosts(s, n) {
			want++
		}
	}
	if files, err := os.ReadDir(filepath.Join(n.Config.Dir, "sm")); err != nil || len(files) != 2*want { // a state and its mark
		return fmt.Errorf("%d replicas have the files %v: %v", want, files, err)
	}
	return nil
}

func hosts(s api.PlacedShard, n *node) bool {
	return slices.ContainsFunc(s.Replicas, func(r api.PlacedReplica) bool { return r.Node == n.Config.Name })
}

func (n *node) row(id uint64) api.PlacedShard {
	for _, s := range n.Governor().Placement().Shards {
		if s.ID == id {
			return s
		}
	}
	return api.PlacedShard{}
}

// split returns the nodes with and without a replica of a shard.
func (r *rig) split(id uint64) (with, without []*node) {
	row := r.nodes[0].row(id)
	for _, n := range r.nodes {
		if hosts(row, n) {
			with = append(with, n)
		} else {
			without = append(without, n)
		}
	}
	return with, without
}

// move moves a replica and waits until all nodes have followed.
func (r *rig) move(id uint64, from, to *node) {
	r.t.Helper()
	if err := to.Governor().Move(within(r.t), id, from.Config.Name, to.Config.Name); err != nil {
		r.t.Fatal(err)
	}
	testkit.Eventually(r.t, patience, func(context.Context) error {
		if row := r.nodes[0].row(id); hosts(row, from) {
			return fmt.Errorf("the replica has not moved: %+v", row)
		}
		return nil
	})
	r.placed()
}

// sameReplicas checks that a shard has three replicas with the same hash.
func (n *node) sameReplicas(id uint64) {
	n.rig.t.Helper()
	_, hashes, err := n.Hash(within(n.rig.t), id)
	differs := func(h cluster.NodeHash) bool { return h.Err != nil || h.Hash != hashes[0].Hash }
	if err != nil || len(hashes) != 3 || slices.ContainsFunc(hashes, differs) {
		n.rig.t.Errorf("hashes of shard %d: %+v, %v", id, hashes, err)
	}
}

// putIn writes a key in a namespace and returns the revision.
func (n *node) putIn(name, key, value string) int64 {
	n.rig.t.Helper()
	ns, err := n.Namespace(within(n.rig.t), name)
	if err != nil {
		n.rig.t.Fatal(err)
	}
	cmd := withID(putCommand(key, value), key+value, 1)
	cmd.NamespaceId = ns.ID
	result, err := n.Propose(within(n.rig.t), ns.Shard, cmd)
	if err != nil || result.GetRefusal() != nil {
		n.rig.t.Fatalf("put in %s through %s: %v %v", name, n.Config.Name, err, result.GetRefusal())
	}
	return result.GetRevision()
}

func (n *node) wantIn(name, key, value string) {
	n.rig.t.Helper()
	ns, err := n.Namespace(within(n.rig.t), name)
	if err != nil {
		n.rig.t.Fatal(err)
	}
	q := rangeQuery(key)
	q.NamespaceId = ns.ID
	answer, err := n.Query(within(n.rig.t), ns.Shard, api.ReadOptions{}, q)
	if kvs := answer.GetRange().GetKvs(); err != nil || len(kvs) != 1 || string(kvs[0].GetValue()) != value {
		n.rig.t.Fatalf("%s in %s through %s: %v, %v; want %q", key, name, n.Config.Name, answer, err, value)
	}
}

func (n *node) ownShard(name string) uint64 {
	n.rig.t.Helper()
	ns, err := n.CreateNamespace(within(n.rig.t), name, api.NamespaceOptions{OwnShard: true})
	if err != nil || !ns.GetOwnShard() || ns.GetState() != logv1.Namespace_STATE_ACTIVE {
		n.rig.t.Fatalf("namespace %s: %v, %v", name, ns, err)
	}
	return ns.GetShardId()
}

// countFromEnv returns the number in an environment variable, or usual if it has none.
func countFromEnv(name string, usual int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return usual
}
