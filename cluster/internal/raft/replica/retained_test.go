package replica

import (
	"strings"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestFirstRetained(t *testing.T) {
	// Each word is an entry's term, with "e" if the entry is empty. A dash is missing. The snapshot has the last index and term 3.
	for log, want := range map[string]uint64{
		"3e 3 3 3": 1, "- - 3 3": 3, "3 - 3 3": 3, "3 3 3 -": 4, "1 2e 3e 3": 1, "2 2 3 3": 3, "2 2 2 2": 4, "4 4 3e 3": 3,
	} {
		words := strings.Fields(log)
		got, err := firstRetained(pb.Snapshot{Index: uint64(len(words)), Term: 3}, 0, func(index uint64) ([]pb.Entry, error) {
			word := words[index-1]
			if word == "-" {
				return nil, nil
			}
			return []pb.Entry{{Index: index, Term: uint64(word[0] - '0'), Cmd: make([]byte, 2-len(word))}}, nil
		})
		if got != want || err != nil {
			t.Errorf("%s: got %d and %v, want %d", log, got, err, want)
		}
	}
}
