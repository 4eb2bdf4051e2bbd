package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"
)

// Dragonboat #249: a logger whose Panicf returned let the engine go on with data that
// it knew to be wrong. Ours does not return: with a log it ends the process, and
// without one, as here, it panics.
func TestRegressionDragonboatPanicfDoesNotReturn(t *testing.T) {
	before := engineLog.Load()
	defer engineLog.Store(before)
	quiet := zerolog.Nop()
	engineLog.Store(&quiet)
	defer func() {
		if recover() == nil {
			t.Error("Panicf returned")
		}
	}()
	engineLogger("test").Panicf("entry %d is wrong", 1)
}

// A slow disk is logged in the same words for the log as for the states.
func TestSlowLogIsLoggedLikeSlowStates(t *testing.T) {
	before := engineLog.Load()
	defer engineLog.Store(before)
	var line strings.Builder
	log := zerolog.New(&line)
	engineLog.Store(&log)
	logSlowDisk("syncdata", "000002.log", 5500*time.Millisecond)
	info := vfs.DiskSlowInfo{Path: "raft/000002.log", OpType: vfs.OpTypeSyncData, Duration: 5500 * time.Millisecond}
	if want := "slow disk: " + info.String(); !strings.Contains(line.String(), want) {
		t.Errorf("%s, want %s", line.String(), want)
	}
}

func TestExitMessageNamesWhatFailed(t *testing.T) {
	for said, want := range map[string]string{
		"[1:2] recover failed: statemachine: shard 1: recover: no space left": "the state on disk cannot be updated: shard 1: recover",
		"corrupted entry": "the Raft log on disk is unreliable: corrupted entry",
	} {
		if got := exitMessage(said); !strings.HasPrefix(got, want) {
			t.Errorf("%q became %q", said, got)
		}
	}
}
