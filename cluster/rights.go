package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/router"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Rights returns users, roles and permissions from this node's replica of the system shard.
// If they are still the known ones, the result reports only that.
func (c *Cluster) Rights(ctx context.Context, read ReadOptions, known *queryv1.GetRights) (*queryv1.Rights, error) {
	return c.tables.Rights(ctx, read, known)
}

// ChangeRights proposes a command about users, roles or permissions. If it revokes a
// permission, ChangeRights returns once no shard commits a command that relies on it.
func (c *Cluster) ChangeRights(ctx context.Context, cmd *logv1.Command) error {
	return c.tables.ChangeRights(ctx, cmd)
}

// RaiseFloors sends the oldest acceptable permission revision to each data shard that, as far as
// this node knows, does not have it yet.
func (c *Cluster) RaiseFloors(ctx context.Context) error {
	return c.tables.RaiseFloors(ctx)
}

// Floor returns the permission revision below which a shard rejects commands, as of everything that
// this node has read from it; 0 if auth is disabled. It is the highest possible revision if the node
// has no replica of the shard and has read nothing from it.
func (c *Cluster) Floor(shard uint64) uint64 {
	return c.reader.Floor(shard)
}

// Stamped returns a context whose changes to the system shard were authorized at a permission
// revision. Without it, they are the cluster's own.
func Stamped(ctx context.Context, revision uint64) context.Context {
	return router.Stamped(ctx, revision)
}
