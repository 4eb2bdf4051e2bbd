package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// Eight logs that are each within their own limit exceed the node's budget together. Half of
// their entries are from before a restart.
func TestLogsShareABudget(t *testing.T) {
	const shards, entryBytes, perShard = 8, 32 << 10, 1 << 20
	r := newRig(t, 1, func(c *cluster.Config) { c.DataShards, c.SnapshotBytes = shards, perShard })
	n := r.nodes[0]
	names, shardOf := []string{"default"}, map[string]uint64{"default": shard}
	for len(names) < shards {
		ns, err := n.CreateNamespace(within(t), numbered("ns", len(names)), api.NamespaceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		names, shardOf[ns.GetName()] = append(names, ns.GetName()), ns.GetShardId()
	}
	short, long := names[0], names[1:]
	written := make(map[string][]uint64) // the log indexes
	write := func(name string, entries int) {
		for range entries {
			ns, err := n.Namespace(within(t), name)
			if err != nil {
				t.Fatal(err)
			}
			cmd := putCommand("k", strings.Repeat("x", entryBytes))
			cmd.NamespaceId = ns.ID
			result, err := n.Propose(within(t), ns.Shard, cmd)
			if err != nil {
				t.Fatal(err)
			}
			written[name] = append(written[name], result.GetIndex())
		}
	}
	retained := func(names ...string) (bytes int) {
		for _, name := range names {
			for _, index := range written[name] {
				if index >= cluster.FirstLogIndex(n.Cluster, shardOf[name]) {
					bytes += entryBytes
				}
			}
		}
		return bytes
	}
	write(short, 12)
	for _, name := range long {
		write(name, 15)
	}
	n.stop()
	r.startAll(n)
	for _, name := range long {
		write(name, 15)
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		if got := retained(names...); got > 4*perShard+shards*entryBytes { // the first entry of a log may not count
			return fmt.Errorf("the logs have %d KiB", got>>10)
		}
		return nil
	})
	if got := retained(short); got != 12*entryBytes {
		t.Errorf("the shortest log was compacted to %d KiB", got>>10)
	}
	n.stop()
	r.startAll(n)
	for _, name := range names {
		n.wantIn(name, "k", strings.Repeat("x", entryBytes))
	}
}
