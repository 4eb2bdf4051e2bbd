// Package repair finds damaged replicas, and rebuilds them from intact ones.
//
//	the scrub finds damage ─▶ degraded ◀── the shard needs the replica, and its state opens
//	                             ▼            │
//	a read or a start does ─▶ quarantined ────┴─▶ rebuilt from a majority or, without one, any intact replica
//	a hash differs ─────────▶ quarantined ──────▶ rebuilt from a majority
//
// respond.go makes these decisions, and sources.go chooses the replicas to copy.
// The state of a data shard is copied while the node runs (rebuild.go). Every request needs the system shard,
// and all shards share the Raft log, so the node rebuilds those before it starts (startup.go), with the
// approval of a peer (service.go).
//
// It may import api, datadir, replica, catalog, peers, reader, diskspace, router, leadership and membership.
// Repairer.Run owns its goroutines.
package repair

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
)

// The pause before another attempt doubles from minPause to maxPause.
const (
	minPause = 250 * time.Millisecond
	maxPause = 15 * time.Second
)

// Local has what a node needs to rebuild its data, even if it does not run.
type Local struct {
	Dir        datadir.Dir
	Space      diskspace.Options
	NewMachine func(replica.MachineConfig) replica.Machine
	// CopyRate limits a copy, in bytes per second.
	CopyRate int64
	Client   *peers.Client
	Log      zerolog.Logger
}

// Options has the components and settings that a Repairer uses.
type Options struct {
	Local
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Peers      *peers.Pool
	Router     *router.Router
	Leadership *leadership.Transfers
	Members    *membership.Controller
	// ScrubInterval is the pause between two scrubs; 0 disables them.
	ScrubInterval time.Duration
	// Ready is closed when the node is part of its cluster.
	Ready <-chan struct{}
	// Fatal is called if the node must stop. After a datadir.DamageError, it should start again.
	Fatal func(error)
}

// Repairer is safe for concurrent use.
type Repairer struct {
	Options
	id datadir.Identity
	// suspended holds a token when there may be a replica to rebuild or files to delete, and disputed when replicas differ.
	suspended, disputed                    chan struct{}
	notes                                  notes
	mismatches, recentRebuilds, scrubbedMS atomic.Int64
	// needsSpace is set from FreeSpace until the damaged files are deleted.
	needsSpace atomic.Bool
	// verifyingLog is held by verifyLog.
	verifyingLog sync.Mutex
}

// New returns the repairer of a node.
func New(opts Options) *Repairer {
	return &Repairer{Options: opts, id: opts.Catalog.Identity(), suspended: make(chan struct{}, 1), disputed: make(chan struct{}, 1)}
}

// Run scrubs and rebuilds until ctx is done.
func (r *Repairer) Run(ctx context.Context) {
	var work sync.WaitGroup
	for _, run := range []func(context.Context){r.isolate, r.repairAll, r.scrub, r.watchLog, r.reviewDisputes, r.recordPeers} {
		work.Go(func() { run(ctx) })
	}
	work.Wait()
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// received waits for a channel, and returns false if ctx is done first.
func received(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
