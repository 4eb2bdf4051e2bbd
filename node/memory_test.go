package node

import (
	"context"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/memory"
)

func TestReplicasShareOneCache(t *testing.T) {
	for _, limit := range []int64{0, 1 << 30} {
		b := buffers{budget: memory.Divide(memory.Limit{Bytes: limit})}
		defer b.close()
		_, first, _ := b.forShard(cluster.MachineConfig{Shard: api.SystemShard})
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

func TestCacheGrowsWithTheState(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for limit, want := range map[int64]int64{0: 64 << 20, 1 << 30: 0} {
		b := buffers{budget: memory.Divide(memory.Limit{Bytes: limit})}
		defer b.close()
		b.forShard(cluster.MachineConfig{Shard: 2, DataShards: 1})
		for _, state := range []int64{1 << 30, 1 << 20} {
			if b.grow(ended, func() int64 { return state }); b.growth != want {
				t.Errorf("limit %d, state %d: the cache has grown by %d, want %d", limit, state, b.growth, want)
			}
		}
	}
}
