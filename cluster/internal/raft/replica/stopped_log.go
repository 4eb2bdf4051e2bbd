package replica

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

// StoppedLog is one shard's log in an Isolated store. It can be read without the shard's state, and as far
// as it is intact.
type StoppedLog struct {
	// Damage is the reason why a normal start would reject the log, or nil.
	Damage error
	// Term is the latest term that the replica has seen, and Commit an index that it knew to be committed.
	Term, Commit uint64

	from     *Isolated
	record   datadir.Replica
	snapshot pb.Snapshot
	stored   storedLog
}

// Log checks the log of a replica, as a start does. Damage is not an error.
func (i *Isolated) Log(record datadir.Replica) (*StoppedLog, error) {
	r := &Replica{host: &Host{opts: Options{Dir: i.dir}, store: i.store}, shard: record.Shard, id: record.ID, record: record, machine: &hosted{}}
	l := &StoppedLog{Damage: r.checkLog(), from: i, record: record}
	if r.machine.mark != nil {
		_ = r.machine.mark.close() // it was only read
	}
	if _, damaged := errors.AsType[*datadir.DamageError](l.Damage); l.Damage != nil && !damaged {
		return nil, l.Damage
	}
	l.stored = r.stored
	err := catchPanic(i.dir, func() (err error) {
		if l.snapshot, err = i.store.GetSnapshot(record.Shard, record.ID); err != nil {
			return err
		}
		log, err := i.store.ReadRaftState(record.Shard, record.ID, l.snapshot.Index)
		l.Term, l.Commit = log.State.Term, log.State.Commit
		return err
	})
	if !errors.Is(err, raftio.ErrNoSavedLog) {
		l.Damage = cmp.Or(l.Damage, err)
	}
	return l, nil
}

// Last returns the index at which an undamaged log ends.
func (l *StoppedLog) Last() uint64 { return l.stored.last }

// Next returns the first entry that a state lacks, and false if the log no longer has it.
func (l *StoppedLog) Next(applied uint64) (uint64, bool) {
	if applied >= l.snapshot.OnDiskIndex {
		return max(applied, l.snapshot.Index) + 1, true
	}
	first, err := firstRetained(l.snapshot, applied, func(at uint64) ([]pb.Entry, error) { return l.Entries(at, at+1, 0) })
	return applied + 1, err == nil && first <= applied
}

// Entries returns about maxBytes of the entries in [from, to), and none if the log lacks the first.
func (l *StoppedLog) Entries(from, to, maxBytes uint64) (entries []pb.Entry, err error) {
	if l.Damage != nil {
		maxBytes = 0 // one at a time, so that a failed read loses no entry before it
	}
	err = catchPanic(l.from.dir, func() (err error) {
		// With a range of one, the store would assume that the entry exists.
		entries, _, err = l.from.store.IterateEntries(nil, 0, l.record.Shard, l.record.ID, from, math.MaxUint64, maxBytes)
		return err
	})
	return entries[:min(uint64(len(entries)), to-from)], err
}

// ApplySnapshot loads a snapshot that the replica had received, but not yet applied to its open state.
func (l *StoppedLog) ApplySnapshot(state Machine) error {
	if l.Damage != nil || l.stored.needs > 0 || state.Applied() >= l.snapshot.OnDiskIndex {
		return nil
	}
	err := l.from.StartOnDiskReplica(nil, false, func(uint64, uint64) dbsm.IOnDiskStateMachine { return untouched{state} },
		config.Config{
			ShardID: l.record.Shard, ReplicaID: l.record.ID, IsNonVoting: l.record.Learner, CheckQuorum: true, PreVote: true,
			HeartbeatRTT: 100, ElectionRTT: 1_000_000, // it asks for no votes
			WaitReady: true,
		})
	if err != nil {
		return fmt.Errorf("cannot load the last snapshot of shard %d: %w", l.record.Shard, err)
	}
	return nil
}

// untouched is an open machine that only a snapshot changes.
type untouched struct{ Machine }

// Open returns the index of the state.
func (u untouched) Open(<-chan struct{}) (uint64, error) { return u.Applied(), nil }

// Update does nothing.
func (untouched) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) { return entries, nil }

// Sync does nothing.
func (untouched) Sync() error { return nil }

// Close does nothing: the state is still needed.
func (untouched) Close() error { return nil }
