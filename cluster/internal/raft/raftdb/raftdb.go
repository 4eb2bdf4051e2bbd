// Package raftdb is Dragonboat's store for the Raft log, without an fsync for each commit index.
//
// Dragonboat syncs every change of a replica's term, vote or commit index, and handles no message
// meanwhile. So each entry costs every replica two fsyncs, and the next entry waits for the second.
// Raft needs only the term, the vote and the entries to be durable: a replica learns the commit index
// from the leader again. This package writes a commit index with the next entry or after a short delay,
// unless it commits a membership change. The files are the same as without it.
package raftdb

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// commitDelay is how long a commit index may wait for an entry. The first Raft tick after that writes
// it, so that a replica that restarts without a quorum replays nearly all that it had applied.
const commitDelay = 20 * time.Millisecond

// store defers the updates that change only a commit index.
type store struct {
	raftio.ILogDB
	// workers is indexed by the ID of Dragonboat's step worker, minus 1.
	workers []worker
	// durable, timing and saved are those of Factory.
	durable *Durable
	timing  *Timing
	saved   func(*pb.Update)
	// stepBytes limits the entries that one step of a worker reads for followers. 0 means no limit.
	stepBytes uint64
}

// worker has the state of the replicas of one step worker.
type worker struct {
	// step is nil until the current step reads entries for a follower.
	step atomic.Pointer[step]

	// mu is held during a write, because the wrapped store has one buffer per worker.
	mu sync.Mutex
	// latest has the last state of each replica, whose term and vote are durable.
	latest map[raftio.NodeInfo]pb.State
	// deferred lists the replicas whose state is not written yet, since the time in since.
	deferred map[raftio.NodeInfo]bool
	since    time.Time
	batch    []pb.Update
}

func wrap(db raftio.ILogDB, workers uint64) *store {
	s := &store{ILogDB: db, workers: make([]worker, workers), durable: new(Durable), timing: new(Timing)}
	for i := range s.workers {
		s.workers[i].latest, s.workers[i].deferred = make(map[raftio.NodeInfo]pb.State), make(map[raftio.NodeInfo]bool)
	}
	return s
}

// SaveRaftState makes the updates durable, unless they change only commit indexes. Dragonboat calls it
// at the end of each step, and so at every tick, even without updates.
func (s *store) SaveRaftState(updates []pb.Update, workerID uint64) error {
	s.workers[workerID-1].step.Store(nil)
	if err := s.save(updates, workerID); err != nil {
		return err
	}
	s.durable.record(updates)
	if s.saved != nil {
		for i := range updates {
			s.saved(&updates[i])
		}
	}
	return nil
}

func (s *store) save(updates []pb.Update, workerID uint64) error {
	w := &s.workers[workerID-1]
	w.mu.Lock()
	defer w.mu.Unlock()
	urgent := false
	for i := range updates {
		urgent = w.record(&updates[i]) || urgent
	}
	if !urgent && (len(w.deferred) == 0 || time.Since(w.since) < commitDelay) {
		return nil
	}
	return s.write(w, workerID, updates)
}

// record notes the state of an update, and reports whether the update must be written at once.
func (w *worker) record(update *pb.Update) (urgent bool) {
	urgent = len(update.EntriesToSave) > 0 || !pb.IsEmptySnapshot(update.Snapshot) ||
		slices.ContainsFunc(update.CommittedEntries, changesMembers)
	if pb.IsEmptyState(update.State) { // unchanged
		return urgent
	}
	if len(w.deferred) == 0 {
		w.since = time.Now()
	}
	replica := raftio.GetNodeInfo(update.ShardID, update.ReplicaID)
	last, known := w.latest[replica]
	w.latest[replica], w.deferred[replica] = update.State, true
	return urgent || !known || last.Term != update.Term || last.Vote != update.Vote
}

// changesMembers reports whether an entry is a membership change, whose commit cannot wait. A replica
// that forgot it would wait for the vote of a member that has already left.
func changesMembers(entry pb.Entry) bool { return entry.Type == pb.ConfigChangeEntry }

// write writes updates and the deferred states atomically.
func (s *store) write(w *worker, workerID uint64, updates []pb.Update) error {
	w.batch = append(w.batch[:0], updates...)
	defer func() { clear(w.batch) }()
	for replica := range w.deferred {
		w.batch = append(w.batch, pb.Update{ShardID: replica.ShardID, ReplicaID: replica.ReplicaID, State: w.latest[replica]})
	}
	clear(w.deferred)
	s.timing.begin(workerID)
	defer s.timing.end(workerID)
	return s.ILogDB.SaveRaftState(w.batch, workerID)
}

// flush writes all deferred states.
func (s *store) flush() (err error) {
	for i := range s.workers {
		w := &s.workers[i]
		w.mu.Lock()
		if len(w.deferred) > 0 {
			err = errors.Join(err, s.write(w, uint64(i+1), nil))
		}
		w.mu.Unlock()
	}
	return err
}

// SaveSnapshots first writes the commit indexes: Dragonboat does not open a log in which one precedes
// the snapshot. Entries are applied before their update arrives here, so a snapshot may be ahead of it.
func (s *store) SaveSnapshots(updates []pb.Update) error {
	for i := range s.workers {
		for _, update := range updates {
			s.workers[i].raise(raftio.GetNodeInfo(update.ShardID, update.ReplicaID), update.Snapshot.Index)
		}
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.ILogDB.SaveSnapshots(updates)
}

// raise records that an entry is committed, if the replica is one of this worker's.
func (w *worker) raise(replica raftio.NodeInfo, commit uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if state, ok := w.latest[replica]; ok && state.Commit < commit {
		state.Commit = commit
		w.latest[replica], w.deferred[replica] = state, true
	}
}

// RemoveNodeData removes all data of a stopped replica, including a deferred state.
func (s *store) RemoveNodeData(shard, replica uint64) error {
	for i := range s.workers {
		w := &s.workers[i]
		w.mu.Lock()
		delete(w.latest, raftio.GetNodeInfo(shard, replica))
		delete(w.deferred, raftio.GetNodeInfo(shard, replica))
		w.mu.Unlock()
	}
	s.durable.forget(raftio.GetNodeInfo(shard, replica))
	return s.ILogDB.RemoveNodeData(shard, replica)
}

// Close writes the deferred states and closes the store.
func (s *store) Close() error { return errors.Join(s.flush(), s.ILogDB.Close()) }
