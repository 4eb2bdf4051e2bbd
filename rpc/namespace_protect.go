package rpc

import (
	"context"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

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
	changed, err := h.cluster.ProtectNamespace(ctx, req.GetName(), req.GetProtected())
	if err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.ProtectNamespaceResponse{Namespace: namespace(changed)}, nil
}
