package catalog

import (
	"os"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A peer with an old copy of its data is distinguished from a restarted one, however
// often the copy is started.
//
// Promise S2.
func TestOldCopyIsRefused(t *testing.T) {
	dir, copied := datadir.Dir(t.TempDir()), datadir.Dir(t.TempDir())
	begin := func(dir datadir.Dir) datadir.History {
		t.Helper()
		h, err := dir.BeginStart()
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	check := func(known, now datadir.History) error {
		record := &logv1.Node{Name: "n2", Starts: known.Count, StartNonces: known.Nonces[:1]}
		return checkStart(record, transport.Hello{Name: "n2", Start: now.Count, Starts: now.Nonces})
	}
	first := begin(dir)
	if err := os.CopyFS(string(copied), os.DirFS(string(dir))); err != nil {
		t.Fatal(err)
	}
	second := begin(dir)
	third := begin(dir)
	for what, err := range map[string]error{
		"the same start":      check(second, second),
		"a restart":           check(second, third),
		"two restarts":        check(first, third),
		"nothing on record":   check(datadir.History{}, second),
		"a copy not gone old": check(first, begin(copied)),
	} {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	for range 100 { // a supervisor starts it again and again
		old := begin(copied)
		err := check(second, old)
		if err == nil || !strings.Contains(err.Error(), "conclave member replace n2") {
			t.Fatalf("start %d of an old copy: %v", old.Count, err)
		}
		copied.WithdrawStart(old)
	}
	if err := check(second, first); err == nil {
		t.Error("an earlier start passes")
	}
}
