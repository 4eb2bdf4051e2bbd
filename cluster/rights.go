package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/router"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Rights returns users, roles and permissions from this node's replica of the system shard.
// If they are still the known ones, the answer says only that.
func (c *Cluster) Rights(ctx context.Context, read ReadOptions, known *queryv1.GetRights) (*queryv1.Rights, error) {
	return c.tables.Rights(ctx, read, known)
}

// ChangeRights proposes a command about users, roles or permissions. If it takes something
// away, ChangeRights returns once no shard commits anything on the strength of that.
func (c *Cluster) ChangeRights(ctx context.Context, cmd *logv1.Command) error {
	return c.tables.ChangeRights(ctx, cmd)
}

// RaiseFloors tells all data shards from which rights on they take commands, as far as this
// node does not know that they heard it.
func (c *Cluster) RaiseFloors(ctx context.Context) error {
	return c.tables.RaiseFloors(ctx)
}

// Floor returns the revision of the rights below which this node's replica of a shard
// refuses commands, 0 if users are off.
func (c *Cluster) Floor(shard uint64) uint64 {
	return c.router.Floor(shard)
}

// Stamped returns a context whose calls change the system shard on the strength of a
// revision of the rights. Without it, the cluster itself makes them.
func Stamped(ctx context.Context, revision uint64) context.Context {
	return router.Stamped(ctx, revision)
}
