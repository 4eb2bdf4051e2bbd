package replica

import (
	"maps"
	"slices"
	"sync"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

const (
	// turnBytes is about what a replica needs to write large entries to its state.
	turnBytes = 4 << 20
	// freeBytes is the backlog that a replica may have without a turn.
	freeBytes = 64 << 10
	// A turn ends after longestTurn, or if it is unused for turnPause. It counts for turnPause after its end, while the
	// replica flushes.
	longestTurn, turnPause = 2 * time.Second, 250 * time.Millisecond
)

// backlogs limits the committed entries that the replicas have received and not applied. Raft keeps those in memory, and
// a leader sends them to a replica that catches up as fast as it can read them. The zero value is ready for use.
type backlogs struct {
	mu       sync.Mutex
	received map[uint64][]receivedEntries // by shard
	// turns has the shards that may have a large backlog.
	turns map[uint64]turn
}

type receivedEntries struct {
	last  uint64
	bytes int64
}

type turn struct{ began, used time.Time }

// trim removes the entries beyond the limit of all replicas from a message. The leader sends them again. Each replica
// has an equal part of the limit, because Raft keeps its last entries for a while after they were applied.
func (b *backlogs) trim(m *pb.Message, applied uint64, limit int64, replicas int, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.received == nil {
		b.received, b.turns = map[uint64][]receivedEntries{}, map[uint64]turn{}
	}
	// Entries that the leader sends again were not accepted before.
	received := slices.DeleteFunc(b.received[m.ShardID], func(e receivedEntries) bool { return e.last <= applied || e.last > m.LogIndex })
	var before, added int64
	for _, e := range received {
		before += e.bytes
	}
	count := 0
	for ; count < len(m.Entries) && before+added < max(limit/int64(replicas), freeBytes); count++ {
		size := int64(m.Entries[count].SizeUpperLimit())
		if before+added+size > freeBytes && !b.takeTurn(m.ShardID, max(1, int(limit/turnBytes)), now) {
			break
		}
		added += size
	}
	clear(m.Entries[count:])
	if m.Entries = m.Entries[:count]; count > 0 {
		received = append(received, receivedEntries{m.Entries[count-1].Index, added})
	}
	b.received[m.ShardID] = received
}

// takeTurn reports whether a shard has one of a number of turns.
func (b *backlogs) takeTurn(shard uint64, turns int, now time.Time) bool {
	maps.DeleteFunc(b.turns, func(_ uint64, t turn) bool { return now.Sub(t.used) > turnPause })
	t, has := b.turns[shard]
	switch full := len(b.turns) >= turns; {
	case full && (!has || now.Sub(t.began) > longestTurn):
		return false
	case !has:
		t.began = now
	}
	b.turns[shard] = turn{t.began, now}
	return true
}

// limitBacklogs trims the messages of a batch, and removes those that it empties. Entries that are not committed stay:
// the replica may be needed to commit them, and their leader limits them.
func (h *Host) limitBacklogs(batch *pb.MessageBatch, limit int64) {
	kept := 0
	for i := range batch.Requests {
		m := &batch.Requests[i]
		if m.Type == pb.Replicate && len(m.Entries) > 0 && m.Entries[0].Index <= m.Commit {
			if r, ok := h.Replica(m.ShardID); ok {
				if h.backlogs.trim(m, r.machine.Applied(), limit, max(1, len(h.All())), time.Now()); len(m.Entries) == 0 {
					continue
				}
			}
		}
		if kept != i {
			batch.Requests[kept] = *m
		}
		kept++
	}
	batch.Requests = batch.Requests[:kept]
}
