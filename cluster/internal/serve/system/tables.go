package system

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
)

// Tables reads and changes namespaces and permissions. It is safe for concurrent use.
type Tables struct {
	replicas *replica.Host
	catalog  *catalog.Catalog
	router   *router.Router
	reader   *reader.Reader
	ready    <-chan struct{}
	stopping context.Context
}

// New returns the tables of a node. ready is closed when the node has joined its cluster, and
// stopping is done when it begins to reject calls.
func New(stopping context.Context, ready <-chan struct{}, replicas *replica.Host, known *catalog.Catalog, routes *router.Router, reads *reader.Reader) *Tables {
	return &Tables{replicas: replicas, catalog: known, router: routes, reader: reads, ready: ready, stopping: stopping}
}

// Run completes pending changes whenever this node leads the system shard, until ctx is done.
func (t *Tables) Run(ctx context.Context) { t.catalog.Reconcile(ctx, t.finishPending) }

// finishPending creates the default namespace if it is missing, and finishes deletions and
// permission changes. It returns false if work is left.
func (t *Tables) finishPending(ctx context.Context) bool {
	if t.catchUp(ctx) != nil {
		return false
	}
	settled := true
	for _, ns := range t.catalog.Deleting() {
		settled = t.finishDeletion(ctx, ns) == nil && settled
	}
	// Until this node has registered, it assumes the oldest command format, which gives a namespace other defaults.
	if t.catalog.NamespaceByID(api.DefaultNamespaceID) == nil && t.catalog.Node(t.catalog.Identity().Name).GetFormat() != 0 {
		err := t.createDefault(ctx)
		var refusal *api.RefusedError
		settled = settled && (err == nil || errors.As(err, &refusal))
	}
	return t.RaiseFloors(ctx) == nil && settled
}
