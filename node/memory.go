package node

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/rpc/etcd"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/store"
)

// buffers applies a memory budget to the replicas of a node.
type buffers struct {
	budget memory.Budget
	log    zerolog.Logger

	mu sync.Mutex // protects what follows
	// storage and the last of caches are for dataShards shards. That number is only known with the
	// first replica: it comes from the data directory, a backup or the cluster that the node joins.
	dataShards int
	storage    memory.Storage
	caches     []*store.Cache
}

// configure sets the parts of the cluster's configuration that depend on the budget.
func (b *buffers) configure(cfg *cluster.Config) {
	cfg.NewMachine = b.newMachine
	cfg.MaxQueuedBytes = int(b.budget.Queue)
	cfg.StateMemory = b.budget.State
	cfg.RaftMemory = cluster.RaftMemory{LogBuffer: b.budget.LogBuffer, Unapplied: b.budget.Unapplied, Queue: b.budget.Queue}
}

// nativeLimits and etcdLimits return the in-flight limits of the two APIs.
func (b *buffers) nativeLimits() rpc.Limits {
	return rpc.Limits{Calls: b.budget.Pipelined, Waits: b.budget.Waits, Unary: b.budget.Calls, Bytes: b.budget.Requests}
}

func (b *buffers) etcdLimits() etcd.Limits {
	return etcd.Limits{
		Calls: b.budget.Calls, Waits: b.budget.Streams, Streams: b.budget.Streams, Bytes: b.budget.Requests, RangeBytes: b.budget.Range,
	}
}

// newMachine makes a replica that shares the cache. A failed write or fsync, or damaged
// data, ends the process at once (promise S3): even a graceful stop would build on data
// that may be missing.
func (b *buffers) newMachine(c cluster.MachineConfig) cluster.Machine {
	sizes, cache := b.forShard(c)
	return statemachine.New(statemachine.Config{
		Shard:     c.Shard,
		Replica:   c.Replica,
		Dir:       c.Dir,
		Existing:  c.Existing,
		SyncEvery: c.SyncEvery,
		SyncBytes: c.SyncBytes,
		FeedBytes: int(b.budget.WatchBuffer),
		Results:   c.Results,
		Log:       c.Log,
		Store: store.Options{
			Cache:         cache,
			MemTableBytes: uint64(sizes.MemTable),
			RecentBytes:   int(sizes.Recent),
			Log:           c.Log,
			Fatal: func(reason string) {
				b.log.Fatal().Uint64("shard", c.Shard).Str("dir", c.Dir).
					Msg(fmt.Sprintf("the state on disk is unreliable: %s; exiting", reason))
			},
		},
	})
}

// forShard returns the buffer sizes and the block cache of a replica.
func (b *buffers) forShard(c cluster.MachineConfig) (memory.Shard, *store.Cache) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if shards := cmp.Or(c.DataShards, b.dataShards, 1); shards != b.dataShards {
		b.dataShards, b.storage = shards, b.budget.Storage(shards)
		b.caches = append(b.caches, store.NewCache(b.storage.Tables))
	}
	cache := b.caches[len(b.caches)-1]
	if c.Shard == cluster.SystemShard {
		return b.storage.System, cache
	}
	return b.storage.Data, cache
}

// close releases the caches, after all replicas are closed.
func (b *buffers) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, cache := range b.caches {
		cache.Unref()
	}
	b.caches = nil
}

// parts returns the size of each part of the budget by name, once the replicas exist.
func (b *buffers) parts() map[string]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return map[string]int64{
		"tables":         b.storage.Tables,
		"memtable":       b.storage.Data.MemTable,
		"recent_records": b.storage.Recent,
		"log_buffer":     b.budget.LogBuffer,
		"unapplied_log":  b.budget.Unapplied,
		"queue":          b.budget.Queue,
		"requests":       b.budget.Requests,
		"watch_buffer":   b.budget.WatchBuffer,
		"state":          b.budget.State,
		"gc_headroom":    b.budget.GCHeadroom,
	}
}

// logBudget logs the limit, its source and its parts.
func (b *buffers) logBudget() {
	limit := b.budget.Limit
	b.log.Info().Int64("limit_bytes", limit.Bytes).Str("source", string(limit.Source)).Interface("parts", b.parts()).
		Msg("memory budget")
}
