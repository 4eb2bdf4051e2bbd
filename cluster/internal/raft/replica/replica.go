package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Leadership is a replica's view of who leads its shard.
type Leadership struct {
	// Leader is the ID of the leading replica, 0 if none is known.
	Leader uint64
	Term   uint64
}

// Replica is this node's replica of one shard. It is safe for concurrent use.
type Replica struct {
	host      *Host
	shard, id uint64
	record    datadir.Replica // as it was before the start
	machine   *hosted
	state     State // the part of machine that other packages may use
	reads     *reads
	// asLeader does the leader's work while this replica leads.
	asLeader *leader.Leader
	// keeper decides how much of the log is retained.
	keeper logKeeper
	// measureInherited tells keeper the size of the log from before the start.
	measureInherited sync.Once
	log              zerolog.Logger
	// started is set once Raft runs the replica.
	started atomic.Bool
	// serving is set by SetServing, and stopped once the replica is suspended or deleted.
	serving, stopped atomic.Bool
	// behind is set after a rebuild, until the replica has caught up.
	behind         atomic.Bool
	quarantine     atomic.Pointer[datadir.Quarantine]
	quarantineOnce sync.Once
	// degraded is set while the replica runs with a damaged file. recording is held while it or the
	// record of the damage changes.
	degraded  atomic.Pointer[Degradation]
	recording sync.Mutex
	stored    storedLog // as it was before the start
	// endWork ends the goroutines that working counts. Host.changing protects it.
	endWork context.CancelFunc
	working sync.WaitGroup
	size    atomic.Pointer[measuredSize]
	// committed is the last commit index that Raft has reported.
	committed  atomic.Uint64
	heartbeats heartbeats

	mu struct {
		sync.Mutex
		leader Leadership
		// lost is when leader last changed from a replica to none.
		lost time.Time
		// elections counts the terms with a leader that this replica has seen, and ledTerm is the last.
		elections, ledTerm uint64
		// led is when the latest term with a leader began, and pinned the term that Pin has chosen.
		led    time.Time
		pinned uint64
		// moved is closed, and replaced, whenever leader changes.
		moved chan struct{}
	}
}

// newReplica returns a replica that shares the node's memory with dataShards data replicas in all.
func newReplica(h *Host, record datadir.Replica, dataShards int) *Replica {
	opts, shard := &h.opts, record.Shard
	r := &Replica{
		host: h, shard: shard, id: record.ID, record: record,
		keeper: logKeeper{overhead: opts.CompactionOverhead, aside: opts.Aside},
		log:    opts.Log.With().Uint64("shard", shard).Logger(),
	}
	r.serving.Store(shard == api.SystemShard || !opts.Identity.Placed && record.ID == opts.Identity.ReplicaID)
	r.mu.moved, r.heartbeats.wake = make(chan struct{}), make(chan struct{}, 1)
	r.reads = newReads(r.readIndex, func() <-chan struct{} {
		_, moved := r.Leadership()
		return moved
	})
	machine := opts.NewMachine(MachineConfig{
		Shard: shard, Replica: r.id, Dir: opts.Dir.State(shard, r.id), Existing: record.Stage == datadir.Running,
		SyncEvery: opts.SnapshotEntries, SyncBytes: opts.SnapshotBytes, DataShards: max(1, dataShards),
		Results: func(batchID uint64, results []*logv1.Result) { r.asLeader.Applied(batchID, results) },
		Damaged: r.damaged, Journal: opts.Journal, Log: r.log,
	})
	r.machine, r.state = newHosted(machine, r, opts.SnapshotBytes), machine
	leading := leader.Config{
		Node: opts.Identity.Name, MaxOps: opts.MaxQueuedOps, MaxBytes: opts.MaxQueuedBytes, Now: opts.Now, Time: opts.Time, Log: r.log,
		Floor: r.machine.Floor, Format: opts.Format, RoundTrip: func() time.Duration { return opts.Mux.RoundTrip() },
		AtLimit: func(namespace uint32) bool { return opts.AtLimit != nil && opts.AtLimit(shard, namespace) },
		ResultsAtLimit: func(namespace uint32) bool {
			return opts.ResultsAtLimit != nil && opts.ResultsAtLimit(shard, namespace)
		},
		NextLeaseDue: machine.NextLeaseDue, RenewalDeadline: machine.RenewalDeadline, Schedules: machine.Schedules, OldSchedules: machine.OldSchedules,
	}
	r.asLeader = leader.New(raftLog{r}, r.machine, leading)
	return r
}

// Shard returns the ID of the replica's shard.
func (r *Replica) Shard() uint64 { return r.shard }

// ID returns the replica's ID within its shard.
func (r *Replica) ID() uint64 { return r.id }

// State returns the replica's state machine. Its contents may be stale; see Query.
func (r *Replica) State() State { return r.state }

// RoutinePause is leader.RoutinePause for this replica's state. It is 0 if that has no lease.
func (r *Replica) RoutinePause() time.Duration {
	due, ok := r.machine.NextLeaseDue()
	if !ok {
		return 0
	}
	return leader.RoutinePause(time.Duration(due-r.machine.Clock()) * time.Millisecond)
}

// Leader returns the component that batches and proposes commands while this replica leads.
func (r *Replica) Leader() *leader.Leader { return r.asLeader }

// Log returns a logger that names the shard.
func (r *Replica) Log() *zerolog.Logger { return &r.log }

// Closed reports whether the state machine is closed. That happens before the node stops if the
// replica was removed from its shard.
func (r *Replica) Closed() bool { return r.machine.closed.Load() }

// leaderUpdated records the leader that Raft reports. One goroutine calls it for all
// shards, so it must not block.
func (r *Replica) leaderUpdated(info Leadership) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped.Load() {
		info = Leadership{}
	}
	if info.Leader != 0 && info.Term != r.mu.ledTerm {
		r.mu.elections, r.mu.ledTerm, r.mu.led = r.mu.elections+1, info.Term, time.Now()
	}
	if info.Leader == 0 && r.mu.leader.Leader != 0 {
		r.mu.lost = time.Now()
	}
	r.mu.leader = info
	close(r.mu.moved)
	r.mu.moved = make(chan struct{})
}

// Leadership returns the leader as far as this replica knows, and a channel that is closed
// when it changes.
func (r *Replica) Leadership() (Leadership, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.leader, r.mu.moved
}

// Leads reports whether this replica leads, as far as it knows.
func (r *Replica) Leads() bool {
	info, _ := r.Leadership()
	return info.Leader == r.id
}

// Elections returns how many leaders this replica has seen since it started.
func (r *Replica) Elections() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.elections
}

// WaitLeader waits until the shard has a leader, and returns its replica ID.
// moved is closed when the leader changes.
func (r *Replica) WaitLeader(ctx context.Context) (leader uint64, moved <-chan struct{}, err error) {
	for {
		info, moved := r.Leadership()
		switch {
		case r.host.opts.Stopping.Err() != nil:
			return 0, nil, api.ErrStopped
		case ctx.Err() != nil:
			return 0, nil, api.ErrUnavailable
		case info.Leader != 0:
			return info.Leader, moved, nil
		}
		select {
		case <-moved:
		case <-r.host.opts.Stopping.Done():
		case <-ctx.Done():
			return 0, nil, api.ErrNoLeader
		}
	}
}

// Committed returns the index of the last entry that the replica knows to be committed.
func (r *Replica) Committed() uint64 { return max(r.state.Applied(), r.committed.Load()) }

// Operations returns the counts of the replica's operations on keys.
func (r *Replica) Operations() *stats.Operations { return r.machine.Operations() }

// Applies returns how long the replicas took to apply and store each batch of entries.
func (h *Host) Applies() *stats.Durations { return &h.applies }
