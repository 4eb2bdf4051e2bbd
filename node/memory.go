package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/node/internal/connlimit"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/store"
)

// buffers applies a memory budget to the replicas of a node.
type buffers struct {
	budget memory.Budget
	log    zerolog.Logger

	mu sync.Mutex // protects what follows
	// storage is for the most data shards that the node has had. That number is only known with the first
	// replica, and grows with placement.
	dataShards int
	storage    memory.Storage
	replicas   *memory.Replicas
	// charged is the size of the memtables that count as state.
	charged int64
	// cache cannot grow, so it has the size for memory.MaxReplicas. What exceeds storage.Tables and growth is
	// reserved until unreserve is called.
	cache     *store.Cache
	growth    int64
	unreserve func()
	files     *store.FileCache
}

// configure sets the parts of the cluster's configuration that depend on the budget.
func (b *buffers) configure(cfg *cluster.Config) {
	cfg.NewMachine = b.newMachine
	cfg.MaxQueuedBytes = int(b.budget.Queue)
	cfg.StateMemory = b.budget.State
	cfg.RaftMemory = cluster.RaftMemory{LogBuffer: b.budget.LogBuffer, Unapplied: b.budget.Unapplied, Queue: b.budget.Queue}
}

// newMachine makes a replica that shares the cache. A failed write or fsync
// ends the process at once (promise S3): even a graceful stop would build on data
// that may be missing.
func (b *buffers) newMachine(c cluster.MachineConfig) cluster.Machine {
	storage, excess, release := b.forShard(c)
	storage.Log, storage.Damaged = c.Log, c.Damaged
	storage.Fatal = func(reason string) {
		b.log.Fatal().Uint64("shard", c.Shard).Str("dir", c.Dir).Msg(fmt.Sprintf("the state on disk is unreliable: %s; exiting", reason))
	}
	machine := statemachine.New(statemachine.Config{
		Shard:     c.Shard,
		Replica:   c.Replica,
		Dir:       c.Dir,
		Existing:  c.Existing,
		SyncEvery: c.SyncEvery,
		SyncBytes: c.SyncBytes,
		FeedBytes: int(b.budget.WatchBuffer),
		Results:   c.Results,
		Journal:   c.Journal,
		Log:       c.Log,
		Store:     storage,
	})
	return budgeted{machine, excess, sync.OnceFunc(release)}
}

// budgeted is a machine that returns its buffers to the budget when it closes.
type budgeted struct {
	*statemachine.Machine
	// excess is the part of its memtables that the storage budget does not cover.
	excess  int64
	release func()
}

// HotBytes returns what counts against the node's share for state.
func (m budgeted) HotBytes() int64 { return m.Machine.HotBytes() + m.excess }

// Close implements cluster.Machine.
func (m budgeted) Close() error {
	defer m.release()
	return m.Machine.Close()
}

// forShard returns the buffer sizes and the caches of a replica, and a function to call once after
// it has closed.
func (b *buffers) forShard(c cluster.MachineConfig) (_ store.Options, excess int64, release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cache == nil {
		b.cache, b.unreserve = store.NewCache(b.budget.Storage(memory.MaxReplicas).Tables), func() {}
		b.files = store.NewFileCache(connlimit.CachedFiles())
		b.replicas, b.dataShards = memory.NewReplicas(b.budget), 0
	}
	if shards := min(max(c.DataShards, 1), memory.MaxReplicas); shards > b.dataShards {
		b.dataShards, b.storage = shards, b.budget.Storage(shards)
		b.resizeLocked()
	}
	with := func(sizes memory.Shard) store.Options {
		return store.Options{Cache: b.cache, Files: b.files, MemTableBytes: uint64(sizes.MemTable), RecentBytes: int(sizes.Recent)}
	}
	switch {
	case c.Shard == api.SystemShard:
		return with(b.storage.System), 0, func() {}
	case c.DataShards == 0: // a temporary machine
		return with(b.storage.Data), 0, func() {}
	}
	replicas := b.replicas
	sizes := replicas.Take(c.DataShards)
	if sizes.Excess > 0 {
		c.Log.Warn().Int64("memtable_bytes", sizes.MemTable).Int("data_replicas", c.DataShards).
			Msg("the memtables of this replica reduce the node's memory for state; raise the memory limit, or restart the node to divide it evenly")
	}
	excess = min(sizes.Excess, b.budget.State/4-b.charged) // empty replicas must not block writes
	b.charged += excess
	return with(sizes), excess, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.charged -= excess
		replicas.Return(sizes)
	}
}

// grow lets the cache grow with the size of the state, until ctx is done.
func (b *buffers) grow(ctx context.Context, stateBytes func() int64) {
	for running := true; running; running = pause.For(ctx, 10*time.Second) {
		growth := b.budget.CacheGrowth(stateBytes())
		b.mu.Lock()
		if b.cache != nil && growth > b.growth {
			b.growth = growth
			b.resizeLocked()
		}
		b.mu.Unlock()
	}
}

func (b *buffers) resizeLocked() {
	b.unreserve()
	b.unreserve = b.cache.Reserve(int(max(b.cache.MaxSize()-b.storage.Tables-b.growth, 0)))
}

// close releases the cache, after all replicas are closed.
func (b *buffers) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cache != nil {
		b.unreserve()
		b.files.Unref()
		b.cache.Unref()
		b.cache = nil
	}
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
		"clients":        b.budget.Clients,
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
