package rpc

import (
	"context"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// limits checks the limits of a namespace.
func (c *check) limits(maxBytes, maxWrites int64) {
	if maxBytes < 0 {
		c.invalid("max_bytes", "must not be negative")
	}
	if maxWrites < 0 {
		c.invalid("max_writes", "must not be negative")
	}
}

// SetQuota implements that call of TenantService.
func (h namespaceHandler) SetQuota(ctx context.Context, req *conclavev1.SetQuotaRequest) (*conclavev1.SetQuotaResponse, error) {
	var c check
	c.namespaceName("name", req.GetName())
	c.limits(req.GetMaxBytes(), req.GetMaxWrites())
	if err := c.done(); err != nil {
		return nil, err
	}
	changed, err := h.cluster.SetQuota(ctx, req.GetName(), req.MaxBytes, req.MaxWrites)
	if err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.SetQuotaResponse{Namespace: namespace(changed)}, nil
}

// addUsage sets used_bytes in the translations of namespaces.
func (h namespaceHandler) addUsage(ctx context.Context, namespaces []*logv1.Namespace, out []*conclavev1.Namespace) {
	sizes := h.cluster.NamespaceSizes(ctx, namespaces)
	for _, ns := range out {
		if used, known := sizes[ns.GetId()]; known {
			ns.UsedBytes = &used
		}
	}
}
