package rpc

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rights"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// protector is a Cluster that can protect namespaces.
type protector interface {
	ProtectNamespace(ctx context.Context, name string, protected bool) (*logv1.Namespace, error)
}

var _, _ protector = (*cluster.Cluster)(nil), (*rights.Guard)(nil)

// ProtectNamespace implements that call of UndoService.
func (h namespaceHandler) ProtectNamespace(ctx context.Context, req *conclavev1.ProtectNamespaceRequest) (*conclavev1.ProtectNamespaceResponse, error) {
	var c check
	c.namespaceName("name", req.GetName())
	if req.Protected == nil {
		c.invalid("protected", "must be true or false")
	}
	if err := c.done(); err != nil {
		return nil, err
	}
	p, ok := h.cluster.(protector)
	if !ok {
		return nil, errNoQuotas()
	}
	changed, err := p.ProtectNamespace(ctx, req.GetName(), req.GetProtected())
	if err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.ProtectNamespaceResponse{Namespace: namespace(changed)}, nil
}
