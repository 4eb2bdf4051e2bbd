// Package reconciler makes the replicas agree with the shard table. Each node runs the replicas that
// the table gives it (local.go), and the leader of each shard changes its Raft membership (members.go).
// Both loops keep no state, so any process can continue after any step.
//
// It may import datadir, replica, catalog, peers, router, leadership and membership.
// Reconciler.Run owns its goroutines.
package reconciler

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
)

const (
	// stepPause is the time between two attempts of a step that waits for another node.
	stepPause = 20 * time.Millisecond
	// idlePause is how often a node checks for shards that it has begun to lead. It is also the
	// longest pause between two attempts.
	idlePause = 250 * time.Millisecond
)

// Options has the components and settings that a Reconciler uses.
type Options struct {
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Peers      *peers.Pool
	Router     *router.Router
	Leadership *leadership.Transfers
	Members    *membership.Controller
	// MayCopy reports whether a shard may get another replica.
	MayCopy func(ctx context.Context, shard uint64) bool
	// Fatal is called if a replica cannot be created or deleted.
	Fatal func(error)
	Log   zerolog.Logger
}

// Reconciler runs both loops.
type Reconciler struct {
	Options
	id datadir.Identity
}

// New returns the reconciler of a node.
func New(opts Options) *Reconciler { return &Reconciler{Options: opts, id: opts.Catalog.Identity()} }

// Run reconciles until ctx is done.
func (r *Reconciler) Run(ctx context.Context) {
	for changed := r.Catalog.Changed(); !r.Catalog.Placed(); changed = r.Catalog.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	var work sync.WaitGroup
	work.Go(func() { r.runLocal(ctx) })
	work.Go(func() { r.runLeaders(ctx) })
	work.Wait()
}
