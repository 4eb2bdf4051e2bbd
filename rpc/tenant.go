package rpc

import (
	"context"
	"strconv"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// SetEtcdNamespace belongs to TenantService.
func (h authHandler) SetEtcdNamespace(ctx context.Context, req *conclavev1.SetEtcdNamespaceRequest) (*conclavev1.SetEtcdNamespaceResponse, error) {
	var c check
	c.etcdNamespace(req.GetEtcdNamespace())
	c.name("user", req.GetUser())
	if err := c.done(); err != nil {
		return nil, err
	}
	where, err := h.etcdNamespace(ctx, req.GetEtcdNamespace())
	if err != nil {
		return nil, err
	}
	return &conclavev1.SetEtcdNamespaceResponse{}, rightsChanged(ctx, h.rights.SetEtcdNamespace(ctx, req.GetUser(), where))
}

func (c *check) etcdNamespace(name string) {
	c.within("etcd_", func() { c.namespace(name) })
}

// etcdNamespace returns the namespace for a user's mapping, which is zero for an empty name.
func (h authHandler) etcdNamespace(ctx context.Context, name string) (api.Namespace, error) {
	if name == "" {
		return api.Namespace{}, nil
	}
	where, err := h.rights.NamespaceForMapping(ctx, name)
	if err != nil {
		return where, apierror.Unanswered(ctx, err)
	}
	return where, nil
}

// mappingName returns the name of the namespace in a mapping, or "@ID" if it was deleted.
func mappingName(id uint32, namespaces []*logv1.Namespace) string {
	if id == 0 {
		return ""
	}
	for _, ns := range namespaces {
		if ns.GetId() == id && ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			return ns.GetName()
		}
	}
	return "@" + strconv.FormatUint(uint64(id), 10)
}
