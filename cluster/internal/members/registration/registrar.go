package registration

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// retryPause is the time between two attempts to register.
const retryPause = 500 * time.Millisecond

// Options has the components and settings that a Registrar uses.
type Options struct {
	Dir datadir.Dir
	// ClientURLs, Version and Zone go into this node's record.
	ClientURLs    []string
	Version, Zone string
	// FinalizeAfter is as in cluster.Config.
	FinalizeAfter time.Duration

	Replicas *replica.Host
	Catalog  *catalog.Catalog
	Client   *peers.Client
	Peers    *peers.Pool
	Locator  *locator.Locator
	Reader   *reader.Reader
	Router   *router.Router

	// Fatal is called when this node must stop. It may be called more than once.
	Fatal func(error)
	Log   zerolog.Logger
}

// Registrar registers this node and watches its peers. It is safe for concurrent use.
type Registrar struct {
	opts     Options
	id       datadir.Identity
	replicas *replica.Host
	catalog  *catalog.Catalog
	peers    *peers.Pool
	reader   *reader.Reader
	router   *router.Router
	log      zerolog.Logger

	// history is set by BeginStart, before any Raft connection, and does not change afterwards.
	history   datadir.History
	conflicts conflicts
	// met has the names of the members that have responded as such since this node started.
	met   sync.Map
	moved movedMembers
	// successor is the ID of a cluster that replaced this one, 0 if none is known.
	successor atomic.Uint64
	// running is closed when Run begins, and ready when the node can serve.
	running, ready chan struct{}
}

// New returns the registrar of a node.
func New(opts Options) *Registrar {
	return &Registrar{
		opts: opts, id: opts.Catalog.Identity(), log: opts.Log,
		replicas: opts.Replicas, catalog: opts.Catalog, peers: opts.Peers, reader: opts.Reader, router: opts.Router,
		running: make(chan struct{}), ready: make(chan struct{}),
	}
}

// BeginStart records this start in the data directory, and returns how the node introduces itself
// on Raft connections. Call it once, before Raft starts.
func (r *Registrar) BeginStart() (hello transport.Hello, err error) {
	if r.history, err = r.opts.Dir.BeginStart(); err != nil {
		return hello, err
	}
	return transport.Hello{
		ClusterID: r.id.ClusterID, Name: r.id.Name, Incarnation: r.id.Incarnation, Generation: r.id.Generation,
		Start: r.history.Count, Starts: r.history.Nonces, Format: entry.Format,
	}, nil
}

// Run registers this node and watches for its removal, until ctx is done. Call it once.
func (r *Registrar) Run(ctx context.Context) {
	close(r.running)
	var work sync.WaitGroup
	work.Go(func() { r.warnOfNonMembers(ctx) })
	work.Go(func() { r.register(ctx) })
	work.Go(func() { r.awaitRemoval(ctx) })
	work.Wait()
}

// Ready returns a channel that is closed when this node is registered, and knows the default
// namespace and a leader of every shard or, with placement, of the system shard.
func (r *Registrar) Ready() <-chan struct{} { return r.ready }

// Conflicts returns the current conflicts, sorted by node.
func (r *Registrar) Conflicts() []Conflict { return r.conflicts.list(time.Now()) }

// Successor returns the ID of a cluster that --force-new-cluster made from this one, or 0.
func (r *Registrar) Successor() uint64 { return r.successor.Load() }
