package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/serve/router"
)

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
