package router

import (
	"context"
	"sync/atomic"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/admission"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/internal/stats"
)

// Router routes commands. It is safe for concurrent use.
type Router struct {
	// KeepHistory exempts new namespaces from the default retention. Set it before the first call.
	KeepHistory bool

	replicas *replica.Host
	catalog  *catalog.Catalog
	locator  *locator.Locator
	reader   *reader.Reader
	gate     *admission.Gate
	stopping context.Context

	// draining is closed when other nodes should end their streams of commands, and streams
	// counts those that are open.
	draining chan struct{}
	streams  atomic.Int64

	proposals stats.Proposals
}

// Proposals returns the counters of ProposeAll.
func (r *Router) Proposals() *stats.Proposals { return &r.proposals }

// New returns a router. Its calls return api.ErrStopped once stopping is done.
func New(stopping context.Context, replicas *replica.Host, known *catalog.Catalog, leaders *locator.Locator, reads *reader.Reader, gate *admission.Gate) *Router {
	return &Router{replicas: replicas, catalog: known, locator: leaders, reader: reads, gate: gate, stopping: stopping, draining: make(chan struct{})}
}
