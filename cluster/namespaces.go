package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Namespace returns the namespace with a name, or with an address "name@id", which is
// never reused; "" is the default namespace. A name that this node does not know is
// looked up linearizably before it is rejected.
func (c *Cluster) Namespace(ctx context.Context, name string) (api.Namespace, error) {
	return c.tables.Namespace(ctx, name)
}

// LocalNamespace returns the namespace with a name if this node knows it. It needs no quorum.
func (c *Cluster) LocalNamespace(name string) (api.Namespace, bool) {
	ns := c.catalog.Namespace(name)
	return api.Namespace{Name: ns.GetName(), ID: ns.GetId(), Shard: ns.GetShardId()}, ns != nil
}

// HistoryID identifies the revision history of a namespace, and is 0 if this node knows no such
// namespace. It differs in a restored or recreated cluster. It needs no quorum.
func (c *Cluster) HistoryID(namespace uint32) uint64 { return c.catalog.HistoryID(namespace) }

// ListNamespaces lists all namespaces by name, including those being deleted.
func (c *Cluster) ListNamespaces(ctx context.Context) ([]*logv1.Namespace, error) {
	return c.tables.ListNamespaces(ctx)
}

// CreateNamespace creates a namespace in a shard of its own, or in the data shard with the fewest namespaces.
func (c *Cluster) CreateNamespace(ctx context.Context, name string, opts api.NamespaceOptions) (*logv1.Namespace, error) {
	if opts.OwnShard {
		return c.governor.CreateNamespace(ctx, name, opts.Quota())
	}
	return c.tables.CreateNamespace(ctx, name, opts)
}

// LocalNamespaceByID returns the active namespace with an ID if this node knows it. It needs no quorum.
func (c *Cluster) LocalNamespaceByID(id uint32) (api.Namespace, bool) {
	ns := c.catalog.NamespaceByID(id)
	if ns.GetState() != logv1.Namespace_STATE_ACTIVE {
		return api.Namespace{}, false
	}
	return api.Namespace{Name: ns.GetName(), ID: id, Shard: ns.GetShardId()}, true
}
