package conclave

import (
	"context"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// NamespaceOptions are the settings of a new namespace.
type NamespaceOptions struct {
	// MaxBytes limits its size, and MaxWrites its writes per second. 0 is no limit.
	MaxBytes, MaxWrites int64
	// OwnShard creates a shard for it alone. That requires placement.
	OwnShard bool
}

// CreateNamespaceWith is CreateNamespace with settings. A node that is too old for them creates the
// namespace without them; the call then returns the namespace and ErrNotUpgraded.
func (c *Client) CreateNamespaceWith(ctx context.Context, name string, opts NamespaceOptions) (NamespaceInfo, error) {
	res, err := call(ctx, c, repeats, procedures.CreateNamespace, &conclavev1.CreateNamespaceRequest{
		Name: name, MaxBytes: opts.MaxBytes, MaxWrites: opts.MaxWrites, OwnShard: opts.OwnShard,
	})
	if err != nil {
		return NamespaceInfo{}, withOp(err, "create namespace %q", name)
	}
	created := namespaceFrom(res.GetNamespace())
	return created, withOp(opts.appliedTo(created), "create namespace %q", name)
}

// appliedTo returns an error if a node has ignored the options.
func (o NamespaceOptions) appliedTo(created NamespaceInfo) error {
	if o == (NamespaceOptions{MaxBytes: created.MaxBytes, MaxWrites: created.MaxWrites, OwnShard: created.OwnShard}) {
		return nil
	}
	return &Error{Reason: reasonNotUpgraded, Message: "the node's version ignored the settings, and created the namespace " +
		"without limits in a shared shard; delete it, upgrade all nodes and create it again"}
}

// QuotaChange has the new limits of a namespace. A nil field keeps its limit, and 0 removes it.
type QuotaChange struct {
	// MaxBytes limits the size, and MaxWrites the writes per second.
	MaxBytes, MaxWrites *int64
}

// SetQuota changes the limits of a namespace. It fails with ErrOutcomeUnknown if an attempt had no
// response, and is then safe to repeat.
func (c *Client) SetQuota(ctx context.Context, name string, change QuotaChange) (NamespaceInfo, error) {
	res, err := call(ctx, c, repeats, procedures.SetQuota, &conclavev1.SetQuotaRequest{Name: name, MaxBytes: change.MaxBytes, MaxWrites: change.MaxWrites})
	if err != nil {
		return NamespaceInfo{}, withOp(err, "set the quota of namespace %q", name)
	}
	return namespaceFrom(res.GetNamespace()), nil
}

// NamespacesWithUsage is Namespaces with the size of each namespace whose metrics the caller may see.
func (c *Client) NamespacesWithUsage(ctx context.Context) ([]NamespaceInfo, error) {
	res, err := read(ctx, c, procedures.ListNamespaces, &conclavev1.ListNamespacesRequest{Usage: true})
	if err != nil {
		return nil, withOp(err, "list namespaces")
	}
	return each(res.GetNamespaces(), namespaceFrom), nil
}
