package raftdb

import (
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Dragonboat's leader has no flow control. For each response of a replica that is behind, it reads the
// entries of one more message, often the same ones, and keeps all messages until the end of the step. A
// replica that was paused responds to hundreds of heartbeats at once. This file limits those reads.

// ReplicateBytes limits the entries in one message to a follower. No other reader of the log uses this
// odd size, so it identifies the reads for such messages.
const ReplicateBytes = 4<<20 - 1

// messagesPerStep makes the messages smaller under a low memory limit, which the follower probably has too.
const messagesPerStep = 16

// step has the reads of one step of a worker, during which none of its logs is written.
type step struct {
	// replicated is the size of the entries that were read for followers.
	replicated atomic.Uint64
	// lookup is the last entry that was read by itself.
	lookup atomic.Pointer[lookup]
}

type lookup struct {
	replica raftio.NodeInfo
	entry   pb.Entry
}

// IterateEntries reads entries. Once a step has read stepBytes for followers, it returns none for them.
// The leader then sends a message without entries, and continues after the follower's next response.
func (s *store) IterateEntries(entries []pb.Entry, size, shard, replica, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	w := &s.workers[shard%uint64(len(s.workers))]
	if maxSize == ReplicateBytes {
		w.step.CompareAndSwap(nil, new(step))
	}
	current := w.step.Load()
	if current == nil { // no follower is behind
		return s.ILogDB.IterateEntries(entries, size, shard, replica, low, high, maxSize)
	}
	if maxSize == ReplicateBytes && s.stepBytes > 0 && current.replicated.Load() >= s.stepBytes {
		return entries, maxSize + 1, nil // with a smaller size, Dragonboat would report missing entries
	}
	// Each message, even one without entries, needs the term of the preceding entry, which may be large.
	log, forTerm := raftio.GetNodeInfo(shard, replica), maxSize == 0 && high == low+1
	if last := current.lookup.Load(); forTerm && last != nil && last.replica == log && last.entry.Index == low {
		return append(entries, last.entry), size + uint64(last.entry.SizeUpperLimit()), nil
	}
	limit := maxSize
	if maxSize == ReplicateBytes && s.stepBytes > 0 {
		limit = min(limit, s.stepBytes/messagesPerStep)
	}
	found, total, err := s.ILogDB.IterateEntries(entries, size, shard, replica, low, high, limit)
	switch {
	case err != nil || len(found) == len(entries):
	case maxSize == ReplicateBytes:
		if current.replicated.Add(total - size); total > limit {
			total = max(total, maxSize+1) // as above
		}
	case forTerm:
		current.lookup.Store(&lookup{log, found[len(found)-1]})
	}
	return found, total, err
}
