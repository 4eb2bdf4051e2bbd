package replica

import (
	"slices"
	"sync/atomic"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// intake limits what the replicas accept from other nodes, so that their logs do not fill the disk. Raft
// sends again what was not accepted. The zero value has no limit.
type intake struct {
	// only has the shards that still get messages; nil is all.
	only    atomic.Pointer[[]uint64]
	limited atomic.Bool
	// left is how many bytes of entries are still accepted while limited is set. The last entry can overdraw it.
	left atomic.Int64
	// taken is how many were accepted since the last call of LimitEntries.
	taken atomic.Int64
}

// DropMessages makes the replicas ignore all Raft messages of other nodes, except in some shards. A leader then sends only heartbeats.
func (h *Host) DropMessages(drop bool, except []uint64) {
	if drop {
		h.intake.only.Store(&except)
	} else {
		h.intake.only.Store(nil)
	}
}

// LimitEntries makes the replicas accept some more bytes of entries, less what they have overdrawn, or any amount if limited is false.
// It returns how many they have accepted under the previous limit.
func (h *Host) LimitEntries(limited bool, bytes int64) (taken int64) {
	h.intake.left.Store(min(h.intake.left.Load(), 0) + bytes)
	h.intake.limited.Store(limited)
	return h.intake.taken.Swap(0)
}

// admit removes the entries beyond the limit from a batch, and reports whether to deliver it. Any prefix of a
// message's entries is a valid message.
func (in *intake) admit(batch *pb.MessageBatch) bool {
	if only := in.only.Load(); only != nil {
		batch.Requests = slices.DeleteFunc(batch.Requests, func(m pb.Message) bool { return !slices.Contains(*only, m.ShardID) })
		if len(batch.Requests) == 0 {
			return false
		}
	}
	for i := 0; in.limited.Load() && i < len(batch.Requests); i++ {
		m := &batch.Requests[i]
		for j := 0; m.Type == pb.Replicate && j < len(m.Entries); j++ {
			if in.left.Load() <= 0 {
				m.Entries = m.Entries[:j]
			} else {
				in.left.Add(-int64(len(m.Entries[j].Cmd)))
				in.taken.Add(int64(len(m.Entries[j].Cmd)))
			}
		}
	}
	return true
}
