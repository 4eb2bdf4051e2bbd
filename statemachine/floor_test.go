package statemachine

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Promise A2: a floor outlives a restart, and programs that would not heed it do not open the
// directory.
func TestFloorIsKept(t *testing.T) {
	r := open(t, t.TempDir())
	raise := func(revision uint64, off bool) {
		t.Helper()
		r.must(&logv1.Command{Body: &logv1.Command_RaiseFloor{RaiseFloor: &logv1.RaiseFloor{Revision: revision, Off: off}}})
	}
	check := func(when string, floor, revision uint64, format uint32) {
		t.Helper()
		if r.Floor() != floor || r.FloorRevision() != revision || r.applier.shard.GetFormat() != format {
			t.Errorf("%s: floor %d of revision %d, format %d", when, r.Floor(), r.FloorRevision(), r.applier.shard.GetFormat())
		}
	}
	check("without users", 0, 0, FormatVersion)
	raise(7, false)
	check("with a floor", 7, 7, FloorFormat)
	r = r.reopen()
	check("after a restart", 7, 7, FloorFormat)
	raise(5, true)
	check("after an older one", 7, 7, FloorFormat)
	raise(9, true)
	check("without users again", 0, 9, FormatVersion)
	raise(9, false) // enabling users takes no revision
	check("with users again", 9, 9, FloorFormat)
	raise(9, true)
	check("after one that is late", 9, 9, FloorFormat)
}

// Promise A1: enabling authentication reaches the disk without a Sync, for a recovery that has no log.
func TestFloorIsFlushed(t *testing.T) {
	dir := t.TempDir()
	open(t, dir).must(&logv1.Command{Body: &logv1.Command_RaiseFloor{RaiseFloor: &logv1.RaiseFloor{Revision: 7}}})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for pause.For(ctx, time.Millisecond) {
		if tables, _ := filepath.Glob(filepath.Join(dir, "db-*", "*.sst")); len(tables) > 0 {
			return
		}
	}
	t.Fatal("the state has no table")
}
