package node

import (
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/memory"
)

func TestReplicasShareOneCache(t *testing.T) {
	for _, limit := range []int64{0, 1 << 30} {
		b := buffers{budget: memory.Divide(memory.Limit{Bytes: limit})}
		defer b.close()
		_, first, _ := b.forShard(cluster.MachineConfig{Shard: cluster.SystemShard})
		for n := 1; n <= 70; n++ {
			if _, cache, _ := b.forShard(cluster.MachineConfig{Shard: uint64(2 * n), DataShards: n}); cache != first {
				t.Fatalf("limit %d: replica %d has another cache", limit, n)
			}
		}
		if got, want := b.parts()["tables"], b.budget.Storage(memory.MaxReplicas).Tables; got != want {
			t.Errorf("limit %d: a cache of %d bytes, want %d", limit, got, want)
		}
	}
}
