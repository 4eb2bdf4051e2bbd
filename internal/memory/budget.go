package memory

// processBytes is what an idle node needs beside its buffers.
const processBytes = 16 * mib

// Budget divides a limit. All sizes are in bytes. The buffers only grow to their sizes under load.
type Budget struct {
	Limit Limit

	// LogBuffer is the size of a memtable of the Raft log, which all shards share. Two exist, and
	// up to four while the disk is behind.
	LogBuffer int64
	// Unapplied limits a shard's log entries in memory. Beyond it, the leader waits for the replica.
	Unapplied int64
	// Queue limits each queue between nodes, and the commands that wait for a shard's leader.
	Queue int64
	// Clients limits the connections, requests and responses of all clients. It is 0 without a limit.
	Clients int64
	// Window limits the unread request data of an HTTP/2 stream.
	Window int64
	// WatchBuffer limits the undelivered events of a watch. Beyond it, the watch reads from disk.
	WatchBuffer int64
	// DNSCache limits the services that the DNS server caches, if it is enabled.
	DNSCache int64
	// Range limits the response to an etcd range, which has no pages of its own. It is 0 without a limit.
	Range int64
	// State limits the records that must stay in memory, in all shards. It is 0 without a limit.
	State int64

	// GCHeadroom is the most garbage that a node with little state collects at once.
	GCHeadroom int64
	// Runtime is Go's soft memory limit. It is 0 without a limit.
	Runtime int64

	// tables and recent are the totals of Storage. They are 0 without a limit.
	tables, recent int64
}

// Divide returns the budget for a limit. Without a limit, the buffers are modest, and the other
// parts have their largest sizes.
func Divide(limit Limit) Budget {
	b := Budget{
		Limit: limit, LogBuffer: 4 * mib, Unapplied: 128 * mib, Queue: 64 * mib, Window: mib,
		WatchBuffer: 16 * mib, GCHeadroom: 48 * mib, DNSCache: 32 * mib,
	}
	if limit.Bytes == 0 {
		return b
	}
	total := max(limit.Bytes, MinLimit)
	share := func(divisor, least, most int64) int64 { return min(max(total/divisor, least), most) }
	b.tables = share(4, 0, 4096*mib)
	b.recent = share(16, 0, 256*mib)
	b.LogBuffer = share(64, 4*mib, 32*mib)
	b.Unapplied = share(4, 32*mib, b.Unapplied) // more than the largest entry
	b.Queue = share(16, 0, b.Queue)
	b.Window = share(2048, 0, b.Window)
	b.WatchBuffer = share(128, 0, b.WatchBuffer)
	b.DNSCache = share(32, 0, b.DNSCache)
	b.Range = total / 5
	b.GCHeadroom = share(4, 0, 256*mib)

	// The rest is for what the runtime does not count, and for overshoot of its soft limit.
	usable := total / 100 * 85
	// The state exists twice while a snapshot replaces it. At other times, the second half is left
	// to clients, garbage and the queues, which are seldom full at once.
	b.State = (usable - processBytes - b.tables - b.recent - 2*b.LogBuffer - share(16, 0, 256*mib)) / 2
	b.Clients = min(total/5*2, total-total/64-processBytes-b.tables-b.recent-2*b.LogBuffer-b.State)
	b.Runtime = usable
	if !tablesOnHeap {
		b.Runtime -= b.tables + 2*b.LogBuffer
	}
	return b
}

// Storage is the part of a budget that depends on the number of shards.
type Storage struct {
	// Tables is the size of the block cache that all shards share. Memtables are charged to it, so
	// what an idle shard does not use caches the blocks of the busy ones.
	Tables int64
	// Recent is the size of all caches of recent records, and of the metadata of large ones.
	Recent int64
	// Data has the sizes for each data shard, and System those for the system shard.
	Data, System Shard
}

// Shard has the buffer sizes of one replica.
type Shard struct {
	MemTable, Recent int64
	// Excess is the size of its memtables if they do not fit in Storage.Tables. They then count as state.
	Excess int64
}

// memTablesPerShard is how many memtables a busy shard has: one that fills, and one that is written
// to disk or waits for reuse. A third exists only while the disk is behind.
const memTablesPerShard = 2

// Storage returns the storage buffers of a node with the given number of data shards.
func (b Budget) Storage(dataShards int) Storage {
	n := int64(max(dataShards, 1))
	s := Storage{Tables: b.tables, Recent: b.recent, System: Shard{MemTable: 512 * kib, Recent: 256 * kib}}
	largest := int64(64 * mib)
	if b.Limit.Bytes == 0 { // with so little memory, blocks save more CPU time than larger memtables
		s.Tables, s.Recent, largest = (30+26*n)*mib, (53+5*n)*mib, 13*mib
	}
	// An eighth always remains for blocks.
	s.Data = Shard{
		MemTable: min((s.Tables*7/8/memTablesPerShard-s.System.MemTable)/n, largest),
		Recent:   (s.Recent - s.System.Recent) / n,
	}
	return s
}

// CacheGrowth returns what a state of that size on disk adds to Storage.Tables, for its filters and indexes.
// Under a limit, the cache has its full size from the start.
func (b Budget) CacheGrowth(stateBytes int64) int64 {
	if b.Limit.Bytes != 0 {
		return 0
	}
	return min(stateBytes/16/mib, 256) * mib
}
