package replica

import (
	"os"
	"path/filepath"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// Promise S2
func TestLogMark(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sm", "2-1.applied")
	reopen := func(updates ...pb.Update) logPosition {
		t.Helper()
		m, err := openMark(path)
		if err != nil {
			t.Fatal(err)
		}
		defer m.close()
		for _, update := range updates {
			if err := m.record(&update); err != nil {
				t.Fatal(err)
			}
		}
		return m.logPosition
	}
	voted := pb.State{Term: 3, Vote: 2, Commit: 7}
	reopen(pb.Update{State: voted}, pb.Update{EntriesToSave: []pb.Entry{{Term: 3, Index: 9}}})
	for name, c := range map[string]struct {
		state  pb.State
		last   uint64
		intact bool
	}{
		"the same":                  {voted, 9, true},
		"lost an uncommitted entry": {voted, 8, false},
		"lost the vote":             {pb.State{Term: 3}, 9, false},
		"lost the term":             {pb.State{Term: 2, Vote: 2}, 9, false},
		"cut by a later leader":     {pb.State{Term: 4}, 7, true},
		"lost a committed entry":    {pb.State{Term: 4}, 6, false},
	} {
		if err := reopen().check(c.state, c.last); (err == nil) != c.intact {
			t.Errorf("%s: %v", name, err)
		}
	}
	reopen(pb.Update{State: pb.State{Term: 4, Commit: 5}, EntriesToSave: []pb.Entry{{Term: 3, Index: 10}}})
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for want, content := range map[logPosition][]byte{
		{commit: 7, term: 4}: raw,
		{commit: 7}:          raw[:commitBytes], // as earlier releases write it
		{term: 4}:            append([]byte{raw[0] ^ 1}, raw[1:]...),
		{}:                   raw[:commitBytes-1],
	} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := reopen(); got != want {
			t.Errorf("the mark has %+v, want %+v", got, want)
		}
	}
}
