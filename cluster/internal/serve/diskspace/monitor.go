package diskspace

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

// Options configures a Monitor.
type Options struct {
	// Name is this node's name.
	Name string
	Dir  datadir.Dir
	// WALDir is the directory of the Raft log if it is on a separate disk.
	WALDir string
	// MinFree returns how many bytes must stay free on a disk of a given size. If it is nil, this
	// node does not watch its disk.
	MinFree func(total int64) int64
	// Stat returns the free and total bytes of a directory's disk.
	Stat func(dir string) (free, total int64, err error)
	// Quota limits the size of the state on this node; zero or less means no limit.
	Quota int64
	// HistoryBounded is set if the key history has a short retention.
	HistoryBounded bool
	// RetentionIsSet is set if that retention also applies to the namespaces from before there was a default.
	RetentionIsSet bool
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	Log      zerolog.Logger
}

// Check returns an error if the disk is too small to ever have enough free space.
func (o Options) Check() error {
	if o.MinFree == nil {
		return nil
	}
	_, total, err := o.Stat(string(o.Dir))
	if err != nil {
		return nil // watchDisk logs it
	}
	if least := o.MinFree(total); least >= total {
		return fmt.Errorf("the disk of %s has %d MiB in total, and %d MiB must stay free, so all writes would be rejected; lower --min-free-space",
			o.Dir, total>>20, least>>20)
	}
	return nil
}

// Monitor watches disk space. It is safe for concurrent use.
type Monitor struct {
	opts     Options
	replicas *replica.Host
	catalog  *catalog.Catalog
	peers    *peers.Pool
	// behind is log, limited to one message in 30 seconds that this node cannot catch up.
	// unsized is the same for snapshots of unknown size.
	log, behind, unsized zerolog.Logger

	// last is replaced while checking is held. state is the value for its next field State.
	last     atomic.Pointer[Measurement]
	state    atomic.Int64
	reserves atomic.Pointer[map[string]int64]
	rejected atomic.Pointer[rejectedSnapshot]
	// overQuota and quotaLevel are updated while measuring is held.
	overQuota           atomic.Bool
	quotaLevel          atomic.Int32
	measuring, checking sync.Mutex
	// lowSpace holds a token when reclaimWhileLow should free space.
	lowSpace chan struct{}
	// defragmenting is the pass that calls of Defragment share.
	defragmenting singleflight.Group
	keyHistory    historyWatch
}

// New returns a monitor that reports an unwatched disk until Run.
func New(opts Options, replicas *replica.Host, known *catalog.Catalog, pool *peers.Pool) *Monitor {
	m := &Monitor{
		opts: opts, replicas: replicas, catalog: known, peers: pool,
		log: opts.Log, behind: opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second}),
		unsized:  opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second}),
		lowSpace: make(chan struct{}, 1),
	}
	m.last.Store(new(Measurement))
	return m
}

// Run watches this node's disk and key history, and reclaims space, until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var work sync.WaitGroup
	work.Go(func() { m.watchDisk(ctx) })
	work.Go(func() { m.reclaimWhileLow(ctx) })
	work.Go(func() { m.watchHistory(ctx) })
	work.Wait()
}

// Usage returns the space on this node's disk as of the last check.
func (m *Monitor) Usage() Usage { return m.Last().Usage }

// Last returns the result of the last check.
func (m *Monitor) Last() *Measurement { return m.last.Load() }
