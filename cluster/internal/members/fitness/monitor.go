package fitness

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
)

// step is the time between two verdicts.
const step = 250 * time.Millisecond

// Options has the components that a Monitor uses.
type Options struct {
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Peers      *peers.Pool
	Leadership *leadership.Transfers
	Disk       func() *diskspace.Measurement
	// MissingForSnapshot returns how many more bytes the disk needs for a snapshot that it has just rejected.
	MissingForSnapshot func() int64
	Log                zerolog.Logger
}

// Monitor is safe for concurrent use.
type Monitor struct {
	opts    Options
	reads   confirmations
	verdict atomic.Pointer[verdict]
}

// New returns a monitor that reports a node that is well until Run.
func New(opts Options) *Monitor {
	m := &Monitor{opts: opts, reads: confirmations{pending: make(map[*replica.Replica]time.Time), confirmed: make(map[uint64]time.Time)}}
	m.verdict.Store(new(verdict))
	return m
}

// Run judges this node until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { m.probeDisk(ctx) })
	var j judge
	handovers := handovers{Monitor: m, work: &work}
	intake := newIntake(m.opts.Log)
	for {
		changed := m.opts.Catalog.Changed()
		if m.opts.Catalog.OnlyEverOne() && m.opts.Catalog.Alone() { // there is nobody to compare with
			pause.Unless(ctx, changed, time.Second)
		}
		due := time.Now().Add(step)
		if !pause.For(ctx, step) {
			return
		}
		v := j.next(m.observe(time.Since(due)))
		if v.asideSince = m.verdict.Load().asideSince; !m.Condition().Aside() {
			v.asideSince = time.Now()
		}
		m.log(m.verdict.Swap(&v).condition, v)
		if j.steps%confirmSteps == 0 {
			m.reads.begin(ctx, &work, m.opts.Replicas.All())
		}
		handovers.next(ctx, v)
		intake.next(m.opts.Replicas, m.opts.Disk(), v, m.Stale)
	}
}

// probeDisk measures the disk while this node's shards are idle, until ctx is done. Otherwise a node
// whose disk hangs would count as working, and be given new replicas. With fewer probes, two slow
// ones would determine the write time for all of slowSteps.
func (m *Monitor) probeDisk(ctx context.Context) {
	for pause.For(ctx, time.Second) {
		if !m.opts.Catalog.Alone() {
			m.opts.Replicas.ProbeLog()
		}
	}
}

func (m *Monitor) log(before condition.Condition, v verdict) {
	switch {
	case v.condition == before:
	case v.condition == condition.Well:
		m.opts.Log.Info().Str("condition", string(before)).Msg("this node is no longer slow or aside")
	case v.condition.Aside():
		m.opts.Log.Error().Str("condition", string(v.condition)).Msg("this node steps aside: the other nodes serve its clients until it recovers")
	default:
		m.opts.Log.Warn().Str("condition", string(v.condition)).Dur("commit", v.cost).
			Msg("this node is much slower than the others, and leads no shard until it recovers")
	}
}

// DiskIn returns the state of this node's disk as far as it limits the writes of a shard. A disk without ample
// space limits nothing if the node can step aside, since a quorum with ample space then sets the limits.
// It takes no lock.
func (m *Monitor) DiskIn(shard uint64) *diskspace.Measurement {
	disk, v := m.opts.Disk(), m.verdict.Load()
	if cramped(disk) && v.mayStepAside && !slices.Contains(v.neededShards, shard) {
		return disk.QuotaOnly()
	}
	return disk
}

// Disk is DiskIn for the shard that the disk limits most.
func (m *Monitor) Disk() *diskspace.Measurement {
	if len(m.verdict.Load().neededShards) > 0 {
		return m.opts.Disk()
	}
	return m.DiskIn(api.SystemShard)
}

// cramped reports whether a disk lacks ample space.
func cramped(disk *diskspace.Measurement) bool {
	return disk.LowOnDisk || disk.Free < ampleFactor*disk.Least
}
