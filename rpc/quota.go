package rpc

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rights"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// quotaCluster is a Cluster with quotas. These methods are not in Cluster because that interface is
// released.
type quotaCluster interface {
	CreateNamespaceWith(ctx context.Context, name string, opts cluster.NamespaceOptions) (*logv1.Namespace, error)
	SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (*logv1.Namespace, error)
	NamespaceSizes(ctx context.Context, namespaces []*logv1.Namespace) map[uint32]int64
}

var _, _ quotaCluster = (*cluster.Cluster)(nil), (*rights.Guard)(nil)

func errNoQuotas() error {
	return apierror.New(conclavev1.ErrorReason_ERROR_REASON_NOT_UPGRADED, "this node does not support namespace settings")
}

// limits checks the limits of a namespace.
func (c *check) limits(maxBytes, maxWrites int64) {
	if maxBytes < 0 {
		c.invalid("max_bytes", "must not be negative")
	}
	if maxWrites < 0 {
		c.invalid("max_writes", "must not be negative")
	}
}

func (h namespaceHandler) create(ctx context.Context, name string, opts cluster.NamespaceOptions) (*logv1.Namespace, error) {
	if opts == (cluster.NamespaceOptions{}) {
		return h.cluster.CreateNamespace(ctx, name)
	}
	quotas, ok := h.cluster.(quotaCluster)
	if !ok {
		return nil, errNoQuotas()
	}
	return quotas.CreateNamespaceWith(ctx, name, opts)
}

// SetQuota implements that call of TenantService.
func (h namespaceHandler) SetQuota(ctx context.Context, req *conclavev1.SetQuotaRequest) (*conclavev1.SetQuotaResponse, error) {
	var c check
	c.namespaceName("name", req.GetName())
	c.limits(req.GetMaxBytes(), req.GetMaxWrites())
	if err := c.done(); err != nil {
		return nil, err
	}
	quotas, ok := h.cluster.(quotaCluster)
	if !ok {
		return nil, errNoQuotas()
	}
	changed, err := quotas.SetQuota(ctx, req.GetName(), req.MaxBytes, req.MaxWrites)
	if err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.SetQuotaResponse{Namespace: namespace(changed)}, nil
}

// addUsage sets used_bytes in the translations of namespaces.
func (h namespaceHandler) addUsage(ctx context.Context, namespaces []*logv1.Namespace, out []*conclavev1.Namespace) {
	quotas, ok := h.cluster.(quotaCluster)
	if !ok {
		return
	}
	sizes := quotas.NamespaceSizes(ctx, namespaces)
	for _, ns := range out {
		if used, known := sizes[ns.GetId()]; known {
			ns.UsedBytes = &used
		}
	}
}
