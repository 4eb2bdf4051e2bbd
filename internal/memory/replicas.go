package memory

const (
	// MaxReplicas is the number of data replicas per node that Replicas plans for.
	MaxReplicas = 64
	// A replica that starts late takes at most one part in lateShare of what is left.
	lateShare = 8
	// The smallest buffers that a replica works well with.
	MinMemTable, minRecent = 256 * kib, 128 * kib
)

// Replicas divides the storage budget between data replicas that start and stop while a node runs. A
// replica keeps its buffer sizes until it stops. It is not safe for concurrent use.
type Replicas struct {
	budget Budget
	// open counts the replicas, and taken is the sum of their buffers.
	open  int
	taken Shard
	// first is the number of shards that was stated by the first of them.
	first int
}

// NewReplicas returns the allocator for a budget.
func NewReplicas(b Budget) *Replicas { return &Replicas{budget: b} }

// Take returns the buffers of a replica that starts as one of dataShards. The replicas that a node starts
// with get equal parts. Under a limit, later ones get a part of what is left, or else small memtables from
// the space for cached blocks. Pebble never shrinks a memtable, so running replicas cannot give memory back.
func (r *Replicas) Take(dataShards int) Shard {
	if r.open++; r.open == 1 {
		r.first = dataShards
	}
	all := r.budget.Storage(dataShards)
	s := all.Data
	if r.budget.Limit.Bytes != 0 {
		parts := int64(1)
		if dataShards > r.first {
			parts = lateShare
		}
		memTables := all.Tables*7/8/memTablesPerShard - all.System.MemTable
		s.MemTable = min(s.MemTable, max((memTables-r.taken.MemTable)/parts, all.Tables/8/memTablesPerShard/MaxReplicas))
		s.MemTable = max(s.MemTable, min(MinMemTable, r.budget.Storage(MaxReplicas).Data.MemTable))
		if memTablesPerShard*(all.System.MemTable+r.taken.MemTable+s.MemTable) > all.Tables {
			s.Excess = memTablesPerShard * s.MemTable
		}
		s.Recent = min(s.Recent, (all.Recent-all.System.Recent-r.taken.Recent)/parts)
	}
	s.Recent = max(s.Recent, min(minRecent, r.budget.Storage(MaxReplicas).Data.Recent))
	r.taken = Shard{MemTable: r.taken.MemTable + s.MemTable - s.Excess/memTablesPerShard, Recent: r.taken.Recent + s.Recent}
	return s
}

// Return takes back the buffers of a replica that has stopped.
func (r *Replicas) Return(s Shard) {
	r.open--
	r.taken = Shard{MemTable: r.taken.MemTable - s.MemTable + s.Excess/memTablesPerShard, Recent: r.taken.Recent - s.Recent}
}
