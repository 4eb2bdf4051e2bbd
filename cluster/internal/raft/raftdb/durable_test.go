package raftdb

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// await starts to send a message of the test's replica. The result reports what has become of it.
func await(ctx context.Context, s *store, m pb.Message) (outcome func() string) {
	m.ShardID, m.From = 1, 1
	done := make(chan string, 1)
	go func() {
		switch send, err := s.durable.Await(ctx, &m); {
		case err != nil:
			done <- "failed"
		case send:
			done <- "sent"
		default:
			done <- "dropped"
		}
	}()
	return func() string {
		synctest.Wait()
		if len(done) == 0 {
			return "waiting"
		}
		return <-done
	}
}

func TestMessagesWaitForTheLog(t *testing.T) {
	snapshot := pb.Update{ShardID: 1, ReplicaID: 1, Snapshot: pb.Snapshot{Index: 9}}
	restarted := []pb.Update{state(2, 1, 5)}
	for _, c := range []struct {
		name    string
		saved   []pb.Update
		message pb.Message
		// needs is the update that releases the message; nil if it must not wait.
		needs []pb.Update
	}{
		{"a commit index from before a restart", restarted, pb.Message{Type: pb.Replicate, Term: 2, Commit: 5}, nil},
		{"an uncommitted entry", restarted, pb.Message{Type: pb.Replicate, Term: 2, Commit: 5, Entries: entry(6).EntriesToSave}, nil},
		{"the commit of a saved entry", append(restarted, entry(6)), pb.Message{Type: pb.Replicate, Term: 2, Commit: 6}, nil},
		{"the commit of a snapshot", append(restarted, snapshot), pb.Message{Type: pb.Replicate, Term: 2, Commit: 9}, nil},
		{"a pre-vote", restarted, pb.Message{Type: pb.RequestPreVote, Term: 3}, nil},
		{"the commit of an unsaved entry", restarted, pb.Message{Type: pb.Replicate, Term: 2, Commit: 6}, []pb.Update{entry(6)}},
		{"a heartbeat with it", restarted, pb.Message{Type: pb.Heartbeat, Term: 2, Commit: 6}, []pb.Update{entry(6)}},
		{"a read index with it", restarted, pb.Message{Type: pb.ReadIndexResp, Term: 2, LogIndex: 6}, []pb.Update{entry(6)}},
		{"an unsaved term", restarted, pb.Message{Type: pb.Replicate, Term: 3, Commit: 5}, []pb.Update{state(3, 1, 5)}},
		{"an index that was truncated", append(restarted, entry(8), entry(6)), pb.Message{Type: pb.Replicate, Term: 2, Commit: 7}, []pb.Update{entry(7)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := wrap(new(disk), 1)
			if err := s.SaveRaftState(c.saved, 1); err != nil {
				t.Fatal(err)
			}
			outcome := await(t.Context(), s, c.message)
			if c.needs != nil {
				if got := outcome(); got != "waiting" {
					t.Fatalf("%s: %s before the save", c.name, got)
				}
				if err := s.SaveRaftState(c.needs, 1); err != nil {
					t.Fatal(err)
				}
			}
			if got := outcome(); got != "sent" {
				t.Errorf("%s: %s, want sent", c.name, got)
			}
		})
	}
}

func TestMessagesOfUnsavedEntriesAreNeverSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := new(disk)
		s := wrap(d, 1)
		if err := s.SaveRaftState([]pb.Update{state(2, 1, 5)}, 1); err != nil {
			t.Fatal(err)
		}
		s.saved = func(*pb.Update) { t.Error("a failed write was reported as saved") }
		m := pb.Message{Type: pb.Replicate, Term: 2, Commit: 6}
		ctx, cancel := context.WithCancel(t.Context())
		closing, deleted := await(ctx, s, m), await(t.Context(), s, m)

		d.err = errors.New("disk failure")
		if err := s.SaveRaftState([]pb.Update{entry(6)}, 1); !errors.Is(err, d.err) || closing() != "waiting" {
			t.Fatalf("the message does not wait after a write that returned %v", err)
		}
		cancel()
		if got := closing(); got != "failed" {
			t.Errorf("on a closed connection: %s, want failed", got)
		}
		if err := s.RemoveNodeData(1, 1); err != nil {
			t.Fatal(err)
		}
		if got := deleted(); got != "dropped" {
			t.Errorf("after the replica was deleted: %s, want dropped", got)
		}
	})
}
