package replica

import _ "unsafe" // for go:linkname

// maxEntriesBytes limits the log entries in one message to a follower, and in one read for apply. A
// larger entry goes by itself. Dragonboat's default is 64 MiB, of which a follower that catches up
// holds several copies.
const maxEntriesBytes = 4 << 20

// Dragonboat reads these two settings only from a file in the working directory, when the program
// starts. They apply to the whole process. TestEntryLimits checks that they still exist.
var (
	//go:linkname maxReplicateBytes github.com/lni/dragonboat/v4/internal/raft.maxEntrySize
	maxReplicateBytes uint64
	//go:linkname maxApplyBytes github.com/lni/dragonboat/v4/internal/raft.maxEntriesToApplySize
	maxApplyBytes uint64
)

// defaultEntryLimits has the values that Dragonboat gave them.
var defaultEntryLimits [2]uint64

func init() {
	defaultEntryLimits = [...]uint64{maxReplicateBytes, maxApplyBytes}
	maxReplicateBytes, maxApplyBytes = maxEntriesBytes, maxEntriesBytes
}
