package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
	"github.com/conclavehq/conclave/cluster/internal/raft/raftdb"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/stats"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// Options configures a Host. Fields without a comment are those of cluster.Config, with defaults.
type Options struct {
	Dir      datadir.Dir
	Identity datadir.Identity
	// PeerURL is this node's advertised peer URL.
	PeerURL    string
	NewMachine func(MachineConfig) Machine
	// Journal is the node's. It may be nil.
	Journal *journal.Journal

	Tick                                time.Duration
	HeartbeatTicks, ElectionTicks       uint64
	SnapshotEntries, CompactionOverhead uint64
	SnapshotBytes                       int64
	LogBudget                           LogBudget
	MaxQueuedOps, MaxQueuedBytes        int
	Memory                              Memory

	// Mux is the peer port.
	Mux *transport.Mux
	// Time is the cluster time.
	Time leader.Time
	// Now returns the wall clock, and Format the newest command format that all nodes support.
	Now    func() time.Time
	Format func() uint32
	// AtLimit reports whether a namespace lacks the disk space or memory for new jobs. It may be nil.
	AtLimit func(shard uint64, namespace uint32) bool
	// ResultsAtLimit is the same for the results of jobs.
	ResultsAtLimit func(shard uint64, namespace uint32) bool
	// Progress returns the applied indexes of the reachable replicas of a shard, by node.
	Progress func(shard uint64) map[string]uint64
	// Aside reports whether a reachable node has stepped aside.
	Aside func(node string) bool
	// SpaceToCatchUp returns the disk space that each replica of a shard has, by node, if it may be behind.
	SpaceToCatchUp func(shard uint64) map[string]int64
	// Tolerate makes a replica with a damaged file start degraded instead of quarantined, if its state opens.
	Tolerate bool
	// Fatal is called if a quarantine cannot be recorded.
	Fatal func(error)
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	Log      zerolog.Logger
}

// Host is the set of this node's replicas. It is safe for concurrent use.
type Host struct {
	opts Options
	// raft, store, probe and onBatch, Dragonboat's handler of received messages, are set by Open.
	raft    *raftHost
	store   raftio.ILogDB
	probe   *logfile.Probe
	onBatch raftio.MessageHandler
	durable raftdb.Durable
	timing  raftdb.Timing
	// oldTables has the tables of the log from before Open, which deletes the unfinished ones.
	oldTables []string
	// failedTable is the last table that the log store could not read.
	failedTable atomic.Pointer[failedTable]
	// replicas is replaced as a whole, never changed, so readers need no lock.
	replicas atomic.Pointer[[]*Replica]
	alone    atomic.Bool
	intake   intake
	backlogs backlogs

	// changing is held while replicas is replaced, and protects saved, the identity on disk.
	changing sync.Mutex
	saved    datadir.Identity

	// health is the result of HealthChanged.
	health  chan struct{}
	applies stats.Durations
}

// NewHost returns a host with a replica of each shard of the identity. It opens no files.
func NewHost(opts Options) *Host {
	h := &Host{opts: opts, saved: opts.Identity, health: make(chan struct{}, 1)}
	h.saved.Complete = true // before anything saves it
	var replicas []*Replica
	hosted := opts.Identity.Hosted()
	for _, record := range hosted {
		replicas = append(replicas, newReplica(h, record, len(hosted)-1))
	}
	h.replicas.Store(&replicas)
	return h
}

// All returns the replicas, that of the system shard first. The caller must not change the slice.
func (h *Host) All() []*Replica { return *h.replicas.Load() }

// Replica returns this node's replica of a shard, if it has one.
func (h *Host) Replica(shard uint64) (*Replica, bool) {
	for _, r := range h.All() {
		if r.shard == shard {
			return r, true
		}
	}
	return nil, false
}

// System returns the replica of the system shard, which every node has.
func (h *Host) System() *Replica { return h.All()[0] }

// Alone reports whether this node is certainly the only member of its cluster.
func (h *Host) Alone() bool { return h.alone.Load() }

// SetAlone sets the result of Alone. It must be false before any shard has a replica elsewhere,
// because a sole replica serves linearizable reads without a ReadIndex.
func (h *Host) SetAlone(alone bool) { h.alone.Store(alone) }

// DeleteLeftovers deletes what interrupted snapshots left behind. Call it before the first write
// to the data directory, which may need that disk space.
func (h *Host) DeleteLeftovers() error {
	for _, r := range h.All() {
		if err := r.machine.DeleteLeftovers(); err != nil {
			return fmt.Errorf("cannot delete the files of an interrupted snapshot: %w", err)
		}
	}
	return nil
}

// Open opens the Raft log and starts the replicas. Call Close even if it fails.
func (h *Host) Open(ctx context.Context, factory *transport.Factory, registry *transport.Registry) (err error) {
	if h.oldTables, err = h.logTables(); err != nil {
		return datadir.LogDamage(err)
	}
	nodeHost, err := openHost(h.opts.Dir, func() (*dragonboat.NodeHost, error) {
		config := HostConfig(h.opts.Dir, h.opts.Identity, h.opts.PeerURL, h.opts.Tick)
		h.opts.Memory.apply(&config)
		config.RaftEventListener = leaderEvents{h}
		config.Expert.LogDBFactory = raftdb.Factory{Durable: &h.durable, Timing: &h.timing, Saved: h.updateSaved, Opened: &h.store}
		config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = hostTransports{factory, h}, hostRegistry{registry, h}
		return dragonboat.NewNodeHost(config)
	})
	if err != nil {
		return err
	}
	h.raft = newRaftHost(nodeHost)
	if h.probe, err = logfile.OpenProbe(h.opts.Dir.RaftLog()); err != nil {
		return fmt.Errorf("cannot write beside the Raft log: %w", err)
	}
	if err := h.startAll(ctx); err != nil {
		return err
	}
	return h.resume(ctx)
}

// Runs reports whether Raft runs a replica on this node.
func (h *Host) Runs(shard, id uint64) bool {
	r, ok := h.Replica(shard)
	return ok && r.id == id && r.started.Load()
}

// Run does the background work of the replicas until ctx is done.
func (h *Host) Run(ctx context.Context) {
	h.changing.Lock()
	for _, r := range h.All() {
		r.work(ctx)
	}
	h.changing.Unlock()
	var cutting sync.WaitGroup
	cutting.Go(func() { h.keepLogBudget(ctx) })
	cutting.Go(func() { h.cutForFullNodes(ctx) })
	cutting.Wait()
	<-ctx.Done()
	h.changing.Lock()
	defer h.changing.Unlock()
	for _, r := range h.All() {
		r.working.Wait()
	}
}

// StopProposals fails the commands that wait for a log entry, and rejects new ones.
func (h *Host) StopProposals() {
	for _, r := range h.All() {
		r.asLeader.Stop()
	}
}

// Close closes the Raft log and the state machines. Run must have returned.
func (h *Host) Close() {
	if h.raft != nil {
		h.closeLog()
	}
	if h.probe != nil {
		h.probe.Close()
	}
	for _, r := range h.All() {
		if err := r.machine.Close(); err != nil {
			r.log.Error().Err(err).Msg("cannot close the state of the shard")
		}
	}
}

// leaderEvents passes leader changes to the replicas. Dragonboat calls it in one goroutine.
type leaderEvents struct{ host *Host }

// LeaderUpdated implements raftio.IRaftEventListener.
func (e leaderEvents) LeaderUpdated(info raftio.LeaderInfo) {
	if r, ok := e.host.Replica(info.ShardID); ok && r.id == info.ReplicaID {
		r.leaderUpdated(Leadership{Leader: info.LeaderID, Term: info.Term})
	}
}
