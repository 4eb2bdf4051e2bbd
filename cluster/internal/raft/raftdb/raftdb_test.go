package raftdb

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// disk records what is durable of one replica.
type disk struct {
	raftio.ILogDB
	writes   int
	state    pb.State
	snapshot uint64
	err      error
}

func (d *disk) SaveRaftState(updates []pb.Update, _ uint64) error {
	d.writes++
	for _, update := range updates {
		if !pb.IsEmptyState(update.State) {
			d.state = update.State
		}
	}
	return d.err
}

func (d *disk) SaveSnapshots(updates []pb.Update) error {
	if d.snapshot = updates[0].Snapshot.Index; d.snapshot > d.state.Commit {
		return errors.New("the snapshot is ahead of the commit index")
	}
	return nil
}

func (d *disk) RemoveNodeData(uint64, uint64) error { d.state = pb.State{}; return nil }
func (d *disk) Close() error                        { return nil }

func state(term, vote, commit uint64) pb.Update {
	return pb.Update{ShardID: 1, ReplicaID: 1, State: pb.State{Term: term, Vote: vote, Commit: commit}}
}

func entry(index uint64) pb.Update {
	return pb.Update{ShardID: 1, ReplicaID: 1, EntriesToSave: []pb.Entry{{Term: 1, Index: index}}}
}

func TestOnlyCommitIndexesAreDeferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := new(disk)
		s := wrap(d, 2)
		save := func(updates ...pb.Update) func() error { return func() error { return s.SaveRaftState(updates, 2) } }
		tickAfter := func(wait time.Duration) func() error { return func() error { <-time.After(wait); return save()() } }
		snapshot := []pb.Update{{ShardID: 1, ReplicaID: 1, Snapshot: pb.Snapshot{Index: 7}}}
		removal := state(2, 3, 5)
		removal.CommittedEntries = []pb.Entry{{Index: 5, Type: pb.ConfigChangeEntry}}
		for _, step := range []struct {
			name   string
			do     func() error
			writes int
			want   pb.Update
		}{
			{"the first state", save(state(1, 0, 0)), 1, state(1, 0, 0)},
			{"a commit index", save(state(1, 0, 1)), 0, state(1, 0, 0)},
			{"an entry", save(entry(2)), 1, state(1, 0, 1)},
			{"a vote", save(state(1, 3, 2)), 1, state(1, 3, 2)},
			{"a term", save(state(2, 3, 2)), 1, state(2, 3, 2)},
			{"a tick with nothing deferred", tickAfter(time.Hour), 0, state(2, 3, 2)},
			{"a commit index", save(state(2, 3, 3)), 0, state(2, 3, 2)},
			{"an early tick", tickAfter(commitDelay / 2), 0, state(2, 3, 2)},
			{"another commit index", save(state(2, 3, 4)), 0, state(2, 3, 2)},
			{"a tick after the delay", tickAfter(commitDelay / 2), 1, state(2, 3, 4)},
			{"the commit of a membership change", save(removal), 1, state(2, 3, 5)},
			{"a commit index", save(state(2, 3, 6)), 0, state(2, 3, 5)},
			{"a local snapshot ahead of it", func() error { return s.SaveSnapshots(snapshot) }, 1, state(2, 3, 7)},
			{"a commit index", save(state(2, 3, 8)), 0, state(2, 3, 7)},
			{"a received snapshot", save(snapshot...), 1, state(2, 3, 8)},
			{"a commit index", save(state(2, 3, 9)), 0, state(2, 3, 8)},
			{"a removal", func() error { return s.RemoveNodeData(1, 1) }, 0, pb.Update{}},
			{"a tick after it", tickAfter(time.Hour), 0, pb.Update{}},
			{"the same vote after it", save(state(2, 3, 1)), 1, state(2, 3, 1)},
			{"a commit index", save(state(2, 3, 2)), 0, state(2, 3, 1)},
			{"closing", s.Close, 1, state(2, 3, 2)},
		} {
			d.writes = 0
			if err := step.do(); err != nil || d.writes != step.writes || d.state != step.want.State {
				t.Fatalf("%s: %d writes, state %v, %v; want %d and %v", step.name, d.writes, d.state, err, step.writes, step.want.State)
			}
		}
	})
}

func TestFailedFlushPreventsSnapshot(t *testing.T) {
	d := new(disk)
	s := wrap(d, 1)
	err := errors.Join(s.SaveRaftState([]pb.Update{state(1, 0, 1)}, 1), s.SaveRaftState([]pb.Update{state(1, 0, 2)}, 1))
	if err != nil {
		t.Fatal(err)
	}
	d.err = errors.New("disk failure")
	if err := s.SaveSnapshots([]pb.Update{{Snapshot: pb.Snapshot{Index: 2}}}); !errors.Is(err, d.err) || d.snapshot != 0 {
		t.Errorf("saved snapshot %d, %v", d.snapshot, err)
	}
}

// Dragonboat's own store reads what the wrapped one wrote.
func TestDefaultStoreReadsTheFiles(t *testing.T) {
	dirs := []string{t.TempDir()}
	host := config.NodeHostConfig{NodeHostDir: dirs[0], Expert: config.ExpertConfig{LogDB: config.GetTinyMemLogDBConfig()}}
	host.Expert.LogDB.Shards = 1
	if err := host.Prepare(); err != nil {
		t.Fatal(err)
	}
	db, err := Factory{}.Create(host, nil, dirs, dirs)
	if err != nil {
		t.Fatal(err)
	}
	for _, update := range []pb.Update{state(1, 2, 0), entry(1), state(1, 2, 1), entry(2), state(1, 2, 2)} {
		err = errors.Join(err, db.SaveRaftState([]pb.Update{update}, 1))
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = openDefault(host, nil, dirs, dirs); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got, err := db.ReadRaftState(1, 1, 0); err != nil || got.State != state(1, 2, 2).State || got.EntryCount != 2 {
		t.Errorf("read %+v, %v", got, err)
	}
}
