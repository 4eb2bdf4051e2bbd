package replica

import (
	"slices"
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// backlog limits the committed entries that a replica has received and not applied. Raft keeps those in memory, and
// a leader sends them to a replica that catches up as fast as it can read them.
type backlog struct {
	mu       sync.Mutex
	received []receivedEntries // ascending
	bytes    int64
}

type receivedEntries struct {
	last  uint64
	bytes int64
}

// trim removes the entries from a message that arrive once the backlog has reached a limit. The leader sends them again.
//
// Entries that are not committed stay: the replica may be needed to commit them, and their leader limits them.
func (b *backlog) trim(m *pb.Message, applied uint64, limit int64) {
	if m.Type != pb.Replicate || len(m.Entries) == 0 || m.Entries[0].Index > m.Commit {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// Entries that the leader sends again were not accepted before.
	b.received = slices.DeleteFunc(b.received, func(e receivedEntries) bool {
		gone := e.last <= applied || e.last > m.LogIndex
		if gone {
			b.bytes -= e.bytes
		}
		return gone
	})
	count, size := 0, int64(0)
	for ; count < len(m.Entries) && b.bytes+size < limit; count++ {
		size += int64(m.Entries[count].SizeUpperLimit())
	}
	clear(m.Entries[count:])
	if m.Entries = m.Entries[:count]; count > 0 {
		b.received, b.bytes = append(b.received, receivedEntries{m.Entries[count-1].Index, size}), b.bytes+size
	}
}

// limitBacklogs trims the messages of a batch. The replicas share one limit.
func (h *Host) limitBacklogs(batch pb.MessageBatch, limit int64) {
	for i := range batch.Requests {
		if r, ok := h.Replica(batch.Requests[i].ShardID); ok {
			r.backlog.trim(&batch.Requests[i], r.machine.Applied(), limit/int64(max(1, len(h.All()))))
		}
	}
}
