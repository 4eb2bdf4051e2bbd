package replica

import (
	"context"
	"errors"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
)

// These tests check the assumptions that docs/contributing/dragonboat.md lists.

func TestDragonboatSendsCommitsBeforeSaving(t *testing.T) {
	e := startBareEngine(t, self)
	e.lead()
	testkit.Eventually(e.t, patience, func(ctx context.Context) error {
		_, err := e.host.SyncPropose(ctx, e.host.GetNoOPSession(bareShard), []byte("first"))
		return err
	})
	first := e.next("the first command", func(m pb.Message) bool { return len(m.Entries) > 0 })
	index := first.LogIndex + uint64(len(first.Entries)) + 1

	saved := make(chan struct{})
	save := sync.OnceFunc(func() { close(saved) })
	defer save()
	e.saving.Store(new(func(updates []pb.Update) {
		if slices.ContainsFunc(updates, func(u pb.Update) bool { return len(u.EntriesToSave) > 0 }) {
			<-saved
		}
	}))
	state, err := e.host.Propose(e.host.GetNoOPSession(bareShard), []byte("second"), patience)
	if err != nil {
		t.Fatal(err)
	}
	e.next("the commit index of an unsaved entry", func(m pb.Message) bool { return m.Type == pb.Replicate && m.Commit == index })
	if pause.For(t.Context(), 50*time.Millisecond); e.applied.Load() != 1 {
		t.Error("an unsaved entry was applied, so a snapshot could contain it")
	}
	save()
	if result := <-state.ResultC(); !result.Completed() {
		t.Errorf("the proposal ended with %+v", result)
	}
}

// pendRead starts a read that no voter confirms, and returns its hint.
func (e *bareEngine) pendRead() (*dragonboat.RequestState, pb.Message) {
	e.t.Helper()
	state, err := e.host.ReadIndex(bareShard, patience)
	if err != nil {
		e.t.Fatal(err)
	}
	return state, e.next("a heartbeat with a hint", func(m pb.Message) bool { return m.Type == pb.Heartbeat && m.Hint != 0 })
}

// wantWithheld checks that the next periodic heartbeats repeat a hint, and skip the learner.
func (e *bareEngine) wantWithheld(hint uint64) {
	e.t.Helper()
	for range 5 {
		if m := e.next("a heartbeat", func(m pb.Message) bool { return m.Type == pb.Heartbeat }); m.To != otherVoter || m.Hint != hint {
			e.t.Fatalf("replica %d got a heartbeat with hint %d while read %d was pending", m.To, m.Hint, hint)
		}
	}
}

func TestDragonboatWithholdsHeartbeatsFromLearners(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	term := e.lead()
	read, beat := e.pendRead()
	e.wantWithheld(beat.Hint)

	const hint = 7
	e.deliver(pb.Message{Type: pb.ReadIndex, From: self}, pb.Message{Type: pb.ReadIndex, From: self, Hint: hint, HintHigh: ownRead})
	if m := e.next("a heartbeat to the learner", heartbeatTo(nonVoter)); m.Hint != 0 || m.Commit == 0 {
		t.Errorf("the learner's heartbeat has hint %d and commit index %d", m.Hint, m.Commit)
	}
	for _, from := range []uint64{otherVoter, nonVoter} {
		e.deliver(pb.Message{Type: pb.HeartbeatResp, From: from, Term: term}, pb.Message{Type: pb.HeartbeatResp, From: from, Term: term, HintHigh: ownRead})
	}
	e.wantWithheld(hint)
	if len(read.ResultC()) > 0 {
		t.Fatal("a response without a hint confirmed a read")
	}
	e.deliver(pb.Message{Type: pb.HeartbeatResp, From: otherVoter, Term: term, Hint: hint, HintHigh: ownRead})
	if result := <-read.ResultC(); !result.Completed() {
		t.Errorf("a later ReadIndex did not confirm the read: %+v", result)
	}
}

func TestDragonboatKeepsReadsPendingAfterShrinking(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	term := e.lead()
	read, beat := e.pendRead()
	testkit.Eventually(e.t, patience, func(ctx context.Context) error { return e.host.SyncRequestDeleteReplica(ctx, bareShard, otherVoter, 0) })
	for pause.For(t.Context(), 100*time.Millisecond); len(e.sent) > 0; {
		if heartbeatTo(nonVoter)(<-e.sent) {
			t.Fatal("the learner got a heartbeat")
		}
	}
	e.deliver(pb.Message{Type: pb.HeartbeatResp, From: self, Term: term, Hint: beat.Hint, HintHigh: beat.HintHigh})
	e.next("a heartbeat to the learner", heartbeatTo(nonVoter))
	if result := <-read.ResultC(); !result.Completed() {
		t.Errorf("the read ended with %+v", result)
	}
}

func TestDragonboatAnswersOnlyTheLastReadIndex(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	term := e.lead()
	e.deliver(pb.Message{Type: pb.ReadIndex, From: otherVoter, Hint: 1}, pb.Message{Type: pb.ReadIndex, From: otherVoter, Hint: 2},
		pb.Message{Type: pb.HeartbeatResp, From: otherVoter, Term: term, Hint: 2})
	for range 2 {
		if m := e.next("a response", func(m pb.Message) bool { return m.Type == pb.ReadIndexResp }); m.Hint != 2 {
			t.Errorf("ReadIndex %d got its own response", m.Hint)
		}
	}
}

func TestDragonboatDropsEarlyReads(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	e.mute.Store(true)
	testkit.Eventually(e.t, patience, func(context.Context) error {
		e.deliver(pb.Message{Type: pb.TimeoutNow, From: self})
		if leader, _, _, err := e.host.GetLeaderID(bareShard); leader != self {
			return errors.Join(errors.New("not the leader"), err)
		}
		return nil
	})
	first := e.next("the first entry", func(m pb.Message) bool { return m.Type == pb.Replicate })
	e.deliver(pb.Message{Type: pb.ReadIndex, From: otherVoter, Hint: 1},
		pb.Message{Type: pb.ReplicateResp, From: otherVoter, Term: first.Term, LogIndex: first.LogIndex + 1},
		pb.Message{Type: pb.ReadIndex, From: otherVoter, Hint: 2})
	if m := e.next("a message about a read", func(m pb.Message) bool { return m.Hint != 0 }); m.Hint != 2 {
		t.Errorf("the early ReadIndex caused a %v", m.Type)
	}
}

func TestDragonboatAssignsWorkersByShardID(t *testing.T) {
	e := startBareEngine(t, self)
	e.lead()
	if got, want := e.worker.Load(), uint64(bareShard%execWorkers+1); got != want {
		t.Errorf("shard %d has step worker %d, want %d", bareShard, got, want)
	}
}

func TestDragonboatEchoesHints(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	e.deliver(pb.Message{Type: pb.Heartbeat, From: otherVoter, Term: 2, HintHigh: 7})
	if m := e.next("a response", func(m pb.Message) bool { return m.Type == pb.HeartbeatResp }); m.Hint != 0 || m.HintHigh != 7 {
		t.Errorf("the response has the hint %d, %d", m.Hint, m.HintHigh)
	}
}

func TestDragonboatCampaignsOnTimeoutNow(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	e.deliver(pb.Message{Type: pb.Heartbeat, From: otherVoter, Term: 5}, pb.Message{Type: pb.TimeoutNow, From: otherVoter, Term: 4})
	e.next("the rejection of an earlier term", func(m pb.Message) bool { return m.Type == pb.NoOP && m.Term == 5 })
	testkit.Eventually(e.t, patience, func(context.Context) error { // until it has applied its membership
		e.deliver(pb.Message{Type: pb.TimeoutNow, From: otherVoter, Term: 5})
		if len(e.sent) == 0 {
			return errors.New("no campaign")
		}
		return nil
	})
	if m := <-e.sent; m.Type != pb.RequestVote || m.Term != 6 {
		t.Errorf("the campaign began with %v in term %d", m.Type, m.Term)
	}
}

func TestDragonboatSavesAtEveryTick(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	var idle atomic.Int64
	e.saving.Store(new(func(updates []pb.Update) {
		if len(updates) == 0 {
			idle.Add(1)
		}
	}))
	testkit.Eventually(e.t, patience, func(context.Context) error {
		if idle.Load() < 5 {
			return errors.New("an idle replica would never write a deferred commit index")
		}
		return nil
	})
}

// After a failure, Dragonboat avoids an address for at least 250 ms.
func TestDragonboatDialsANewLabelAtOnce(t *testing.T) {
	e := startBareEngine(t, self, otherVoter)
	e.lead()
	e.down.Store(true)
	testkit.Eventually(e.t, patience, func(context.Context) error {
		if e.label.Load() < 150 {
			return errors.New("Dragonboat pauses between the labels")
		}
		return nil
	})
}

func openBare(dir datadir.Dir, change func(*config.NodeHostConfig)) error {
	host, err := openHost(dir, func() (*dragonboat.NodeHost, error) {
		c := HostConfig(dir, bareIdentity, "http://127.0.0.1:1", 5*time.Millisecond)
		c.Expert.TransportFactory, c.Expert.NodeRegistryFactory = isolated{}, transport.NewRegistry()
		change(&c)
		return dragonboat.NewNodeHost(c)
	})
	if err == nil {
		host.Close()
	}
	return err
}

func TestDragonboatFixesOnlySomeSettings(t *testing.T) {
	SetEngineLog(zerolog.Nop())
	dir := datadir.Dir(t.TempDir())
	for _, c := range []struct {
		name     string
		change   func(*config.NodeHostConfig)
		accepted bool
	}{
		{"the first start", func(*config.NodeHostConfig) {}, true},
		{"step workers", func(c *config.NodeHostConfig) { c.Expert.Engine.ExecShards *= 2 }, false},
		{"log shards", func(c *config.NodeHostConfig) { c.Expert.LogDB.Shards *= 2 }, false},
		{"apply workers", func(c *config.NodeHostConfig) { c.Expert.Engine.ApplyShards = ApplyWorkers }, true},
		{"memory", Memory{LogBuffer: 4 << 20, Queue: 8 << 20}.apply, true},
	} {
		if err := openBare(dir, c.change); (err == nil) != c.accepted {
			t.Errorf("%s: %v, want accepted: %v", c.name, err, c.accepted)
		}
	}
}

func TestDragonboatUsesTheDefaultFileSystem(t *testing.T) {
	var synced atomic.Bool
	logfile.OnDone(func(operation string, _ time.Duration) {
		if operation == "syncdata" {
			synced.Store(true)
		}
	})
	startBareEngine(t, self).lead()
	if !synced.Load() {
		t.Error("the log was not synced through package logfile")
	}
}

// With a log, Panicf ends the process unless it finds openHost on the stack.
func TestPanicWhileOpeningIsAnError(t *testing.T) {
	SetEngineLog(zerolog.New(zerolog.NewTestWriter(t)))
	defer SetEngineLog(zerolog.Nop())
	err := openBare(datadir.Dir(t.TempDir()), func(*config.NodeHostConfig) { engineLogger("logdb").Panicf("bad block") })
	if err == nil || !strings.Contains(err.Error(), "is damaged: bad block") {
		t.Errorf("opening returned %v", err)
	}
}

//go:linkname storeFatalf github.com/lni/dragonboat/v4/internal/logdb/kv/pebble.pebbleLogger.Fatalf
func storeFatalf(struct{}, string, ...any)

// stackWriter records the stack of its last caller.
type stackWriter struct{ stack string }

func (w *stackWriter) Write(p []byte) (int, error) {
	w.stack = string(debug.Stack())
	return len(p), nil
}

func TestDragonboatLogsFatalErrorsOfItsStore(t *testing.T) {
	var output stackWriter
	defer log.SetOutput(log.Writer())
	log.SetOutput(&output)
	defer func() {
		if recover() == nil || !strings.Contains(output.stack, "/kv/pebble.pebbleLogger.Fatalf") {
			t.Errorf("Fatalf did not write to the standard logger and panic; its stack: %q", output.stack)
		}
	}()
	storeFatalf(struct{}{}, "failed")
}

func TestStandardLoggerIsRestored(t *testing.T) {
	if _, isFile := log.Writer().(*os.File); log.Flags() != log.LstdFlags || log.Prefix() != "" || !isFile {
		t.Errorf("the standard logger has flags %d, prefix %q and output %T", log.Flags(), log.Prefix(), log.Writer())
	}
}
