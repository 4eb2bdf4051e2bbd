package replica

import (
	_ "unsafe" // for go:linkname

	"github.com/conclavehq/conclave/cluster/internal/raft/raftdb"
)

// maxEntriesBytes limits the log entries in one read for apply, as raftdb.ReplicateBytes does in one
// message to a follower. A larger entry goes by itself. Dragonboat's default is 64 MiB, of which a
// follower that catches up holds several copies.
const maxEntriesBytes = 4 << 20

// Dragonboat allocates a new slice for its unapplied entries whenever it has applied nearly all, which
// is after most commits. With its default capacity of 512 entries, that is over a third of what a
// lightly loaded node allocates. The slice grows as needed, and is replaced below minFreeEntries.
const (
	entriesCapacity = 16
	minFreeEntries  = 2
)

// batchCapacity is the capacity of the two buffers that each apply worker replaces every 40 seconds. With the
// default of 512, those of all workers have 5 MB. A larger batch gets temporary ones.
const batchCapacity = 32

// Dragonboat reads these settings only from a file in the working directory, when the program
// starts. They apply to the whole process. TestEntryLimits checks that they still exist.
var (
	//go:linkname maxReplicateBytes github.com/lni/dragonboat/v4/internal/raft.maxEntrySize
	maxReplicateBytes uint64
	//go:linkname maxApplyBytes github.com/lni/dragonboat/v4/internal/raft.maxEntriesToApplySize
	maxApplyBytes uint64
	//go:linkname entrySliceSize github.com/lni/dragonboat/v4/internal/raft.entrySliceSize
	entrySliceSize uint64
	//go:linkname minEntrySliceSize github.com/lni/dragonboat/v4/internal/raft.minEntrySliceSize
	minEntrySliceSize uint64
	//go:linkname taskBatchSize github.com/lni/dragonboat/v4.taskBatchSize
	taskBatchSize uint64
)

// entryLimits has each variable, the value that it gets, and the one that Dragonboat gave it.
var entryLimits = []struct {
	variable        *uint64
	value, original uint64
}{
	{variable: &maxReplicateBytes, value: raftdb.ReplicateBytes}, {variable: &maxApplyBytes, value: maxEntriesBytes},
	{variable: &entrySliceSize, value: entriesCapacity}, {variable: &minEntrySliceSize, value: minFreeEntries},
	{variable: &taskBatchSize, value: batchCapacity},
}

func init() {
	for i := range entryLimits {
		limit := &entryLimits[i]
		limit.original, *limit.variable = *limit.variable, limit.value
	}
}
