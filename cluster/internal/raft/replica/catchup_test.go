package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// A replica that has lost messages responds to many heartbeats at once. The leader holds no more entries
// for it than its send queue takes, and still brings it up to date.
func TestCatchUpIsLimitedInEachStep(t *testing.T) {
	const entryBytes, backlog, responses = 1 << 20, 12, 100
	e := startBareEngine(t, self)
	term := e.lead()
	e.mute.Store(true)
	for range backlog {
		testkit.Eventually(t, patience, func(ctx context.Context) error {
			_, err := e.host.SyncPropose(ctx, e.host.GetNoOPSession(bareShard), make([]byte, entryBytes))
			return err
		})
	}
	first := e.next("the first command", func(m pb.Message) bool { return entrySizes(m) >= entryBytes }).LogIndex
	last := first + uint64(e.applied.Load())

	// The responses arrive during a save, so the next step handles all of them.
	burst := []pb.Message{{Type: pb.ReplicateResp, From: nonVoter, Term: term, Reject: true, LogIndex: last, Hint: first}}
	for range responses {
		burst = append(burst, pb.Message{Type: pb.HeartbeatResp, From: nonVoter, Term: term})
	}
	deliver := sync.OnceFunc(func() { e.deliver(burst...) })
	var held atomic.Uint64
	e.saving.Store(new(func(updates []pb.Update) {
		deliver()
		for _, update := range updates {
			held.Store(max(held.Load(), entrySizes(update.Messages...)))
		}
	}))
	testkit.Eventually(t, patience, func(context.Context) error {
		if held.Load() < 2*maxEntriesBytes {
			return errors.New("the leader has not handled the responses")
		}
		return nil
	})
	if limit := e.host.NodeHostConfig().MaxSendQueueSize + maxEntriesBytes; held.Load() > limit {
		t.Errorf("one step held %d MiB of entries, want at most %d", held.Load()>>20, limit>>20)
	}

	e.mute.Store(false)
	e.next("a heartbeat to a learner that has caught up", func(m pb.Message) bool {
		if !heartbeatTo(nonVoter)(m) {
			return false
		}
		e.deliver(pb.Message{Type: pb.HeartbeatResp, From: nonVoter, Term: term})
		return m.Commit >= last
	})
}

func entrySizes(messages ...pb.Message) (bytes uint64) {
	for _, m := range messages {
		for _, entry := range m.Entries {
			bytes += uint64(len(entry.Cmd))
		}
	}
	return bytes
}
