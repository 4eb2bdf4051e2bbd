package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// SystemShard is the Raft shard that has the nodes, the namespaces and the users.
const SystemShard = 1

const systemShard = SystemShard

// maxDataShards is how many shards may carry namespaces.
const maxDataShards = 16

// dataShards returns the IDs of n data shards. They are even, because Dragonboat
// assigns its two workers by ID, so data shards never delay the system shard.
func dataShards(n int) []uint64 {
	ids := make([]uint64, n)
	for i := range ids {
		ids[i] = uint64(2 * (i + 1))
	}
	return ids
}

// shard is this node's replica of one shard and its connection to the shard's leader.
type shard struct {
	id, replica uint64
	// alone is the cluster's.
	alone   *atomic.Bool
	machine *hosted
	reads   *reads
	room    *room
	// asLeader does the leader's work while this replica leads.
	asLeader *leader.Leader
	raft     *raftHost
	// keeper decides how much of the log stays; syncEvery is the number of entries
	// between two times that the state is made durable and the log is cut.
	keeper    logKeeper
	syncEvery uint64
	log       zerolog.Logger
	// started is set once Raft runs the replica.
	started atomic.Bool

	mu struct {
		sync.Mutex
		leader raftio.LeaderInfo
		// elections counts the terms with a leader that this replica has seen.
		elections uint64
		// moved is closed, and replaced, whenever leader changes.
		moved chan struct{}
	}
}

func newShard(id, replica uint64, alone *atomic.Bool, room *room, format func() uint32, cfg *Config, dir string, existing bool) *shard {
	s := &shard{
		id: id, replica: replica, alone: alone, room: room,
		keeper: logKeeper{overhead: cfg.CompactionOverhead}, syncEvery: cfg.SnapshotEntries,
		log: cfg.Log.With().Uint64("shard", id).Logger(),
	}
	s.mu.moved = make(chan struct{})
	s.reads = newReads(s.readIndex, func() <-chan struct{} {
		_, moved := s.leader()
		return moved
	})
	s.machine = newHosted(cfg.NewMachine(MachineConfig{
		Shard: id, Replica: replica, Dir: dir, Existing: existing, SyncEvery: cfg.SnapshotEntries, SyncBytes: cfg.SnapshotBytes,
		Results: func(batchID uint64, results []*logv1.Result) { s.asLeader.Applied(batchID, results) },
		Log:     s.log,
	}), s, cfg.SnapshotBytes)
	leading := leader.Config{
		Node: cfg.Name, MaxOps: cfg.MaxQueuedOps, MaxBytes: cfg.MaxQueuedBytes, Now: cfg.Clock.Now, Log: s.log,
		Floor: s.machine.Floor, Format: format,
	}
	if m, ok := s.machine.Machine.(leaderMachine); ok {
		leading.NextLeaseDue, leading.OldSchedules = m.NextLeaseDue, m.OldSchedules
	}
	s.asLeader = leader.New(raftLog{s}, s.machine, leading)
	return s
}

// run starts the shard's goroutines, which end with ctx.
func (s *shard) run(ctx context.Context, wg *sync.WaitGroup) {
	wg.Go(func() { s.asLeader.Run(ctx) })
	wg.Go(func() { s.keepLog(ctx) })
}

// readIndex asks the leader for its commit index and waits until it is applied here. It
// fails without a leader and right after an election.
func (s *shard) readIndex(ctx context.Context, moved <-chan struct{}) bool {
	state, err := s.raft.readIndex(s.id)
	if err != nil {
		s.reads.over.Store(errors.Is(err, dragonboat.ErrShardNotFound) || errors.Is(err, ErrStopped))
		return false
	}
	select {
	case result := <-state.ResultC():
		state.Release()
		return result.Completed()
	case <-moved: // the old leader may never answer
	case <-ctx.Done():
	}
	return false
}

// leaderUpdated records the leader that Raft reports. One goroutine calls it for all
// shards, so it must not block.
func (s *shard) leaderUpdated(info raftio.LeaderInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if info.LeaderID != raftio.NoLeader && info.Term != s.mu.leader.Term {
		s.mu.elections++
	}
	s.mu.leader = info
	close(s.mu.moved)
	s.mu.moved = make(chan struct{})
}

// leader returns the leader as far as this replica knows, and a channel that is closed
// when it changes.
func (s *shard) leader() (raftio.LeaderInfo, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.leader, s.mu.moved
}

// leads reports whether this replica leads, as far as it knows.
func (s *shard) leads() bool {
	info, _ := s.leader()
	return info.LeaderID == s.replica
}

// query answers queries from this replica's state.
func (s *shard) query(ctx context.Context, opts ReadOptions, queries []*queryv1.Query, answered func(int, *queryv1.Answer)) error {
	if !opts.Serializable && !s.current() {
		if err := s.reads.wait(ctx); err != nil {
			return err
		}
	}
	if opts.MinIndex > s.machine.Applied() {
		if err := s.machine.WaitApplied(ctx, opts.MinIndex); err != nil {
			return s.unavailable(ctx, err)
		}
	}
	return s.machine.QueryAll(ctx, queries, answered)
}

// current reports whether this replica has certainly applied everything that was
// acknowledged, so that a linearizable read need not ask Raft. An only replica
// acknowledges a command after applying it. After a start it must first apply the log,
// which ends with its claim.
func (s *shard) current() bool { return s.alone.Load() && s.asLeader.Serves() }

// unavailable returns ErrUnavailable if ctx is done, otherwise err.
func (s *shard) unavailable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ErrUnavailable
	}
	return err
}
