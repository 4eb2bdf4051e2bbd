package replica

import (
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestBacklogs(t *testing.T) {
	const large, small = 1 << 20, 100
	var b backlogs
	now := time.Now()
	send := func(what string, shard, first, applied uint64, bytes, want int) {
		t.Helper()
		m := pb.Message{ShardID: shard, LogIndex: first - 1}
		for i := range uint64(5) {
			m.Entries = append(m.Entries, pb.Entry{Index: first + i, Cmd: make([]byte, bytes)})
		}
		if b.trim(&m, applied, turnBytes, 1, now); len(m.Entries) != want {
			t.Errorf("%s: %d entries, want %d", what, len(m.Entries), want)
		}
	}
	send("the first message", 2, 1, 0, large, 4)
	send("at the limit", 2, 5, 0, large, 0)
	send("entries that are sent again", 2, 1, 0, large, 4)
	send("after they were applied", 2, 5, 4, large, 4)
	send("without a turn", 4, 1, 0, large, 0)
	send("small entries without a turn", 6, 1, 0, small, 5)
	for range longestTurn / turnPause {
		now = now.Add(turnPause)
		send("during the turn", 2, 5, 4, large, 4)
	}
	now = now.Add(turnPause)
	send("after the turn", 2, 5, 4, large, 0)
	now = now.Add(time.Millisecond)
	send("the next turn", 4, 1, 0, large, 4)
}
