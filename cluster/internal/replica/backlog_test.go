package replica

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestBacklog(t *testing.T) {
	const entryBytes, limit = 1 << 20, 3 << 20
	var b backlog
	for _, step := range []struct {
		name                   string
		first, commit, applied uint64
		want                   int
	}{
		{"the first message", 1, 100, 0, 3},
		{"at the limit", 4, 100, 0, 0},
		{"entries that are not committed", 4, 3, 0, 5},
		{"entries that are sent again", 1, 100, 0, 3},
		{"after they were applied", 4, 100, 3, 3},
	} {
		m := pb.Message{Type: pb.Replicate, LogIndex: step.first - 1, Commit: step.commit}
		for i := range uint64(5) {
			m.Entries = append(m.Entries, pb.Entry{Index: step.first + i, Cmd: make([]byte, entryBytes)})
		}
		if b.trim(&m, step.applied, limit); len(m.Entries) != step.want {
			t.Errorf("%s: %d entries, want %d", step.name, len(m.Entries), step.want)
		}
	}
}
