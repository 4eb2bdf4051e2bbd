package rights

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// measured are the resource types that metrics name or count.
var measured = []logv1.Thing{
	logv1.Thing_THING_MUTEX, logv1.Thing_THING_ELECTION, logv1.Thing_THING_QUEUE, logv1.Thing_THING_SERVICE, logv1.Thing_THING_LEASE,
}

// SeesMetrics returns whether the caller may see the names in the metrics of a namespace. It uses this
// node's copy of the permissions, so it needs no quorum, and it audits nothing.
func (g *Guard) SeesMetrics(ctx context.Context) func(namespace uint32) bool {
	v, ok := g.scraper(ctx)
	return func(namespace uint32) bool { return ok && v.SeesMetrics(namespace) }
}

// SeesUsers is SeesMetrics for the names of users.
func (g *Guard) SeesUsers(ctx context.Context) func(name string) bool {
	v, ok := g.scraper(ctx)
	return func(name string) bool { return ok && v.seesUser(name) }
}

// scraper returns the caller, unless it is no user or this node's copy of the permissions is outdated.
func (g *Guard) scraper(ctx context.Context) (_ Viewer, ok bool) {
	t := g.table.Load()
	outdated := t.behind(g.cluster.Floor(cluster.SystemShard))
	u, refusal := t.allow(ctx, 0, func(func(entry.Need)) {})
	return Viewer{user: u}, !outdated && refusal == nil
}
