package rpc

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/inventory"
)

type migrationHandler authHandler

// calls are the calls of MigrationService.
func (h migrationHandler) calls() []*procedure {
	importAuth := calling(procedures.ImportAuth, h.ImportAuth)
	importAuth.readBytes = maxImportBytes
	return []*procedure{calling(procedures.PrepareSnapshot, h.PrepareSnapshot), importAuth}
}

func (h migrationHandler) PrepareSnapshot(ctx context.Context, req *conclavev1.PrepareSnapshotRequest) (*conclavev1.PrepareSnapshotResponse, error) {
	var c check
	c.namespace(req.GetNamespace())
	format, known := inventory.Formats[req.GetFormat()]
	if c.utf8("format", req.GetFormat()) && !known {
		c.invalid("format", "must be conclave, keys or etcd")
	}
	if err := c.done(); err != nil {
		return nil, err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	export, err := h.rights.ExportAuth(ctx, where, format == inventory.Etcd)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	res := &conclavev1.PrepareSnapshotResponse{}
	if res.Omitted, err = inventory.Omitted(ctx, h.cluster, where, format, export); err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	if format == inventory.Etcd {
		auth, err := export.Auth.Encode()
		if err != nil {
			return nil, apierror.Unanswered(ctx, err)
		}
		res.Auth = &conclavev1.EtcdAuth{Enabled: auth.Enabled, Revision: auth.Revision, Users: auth.Users, Roles: auth.Roles}
	}
	return res, nil
}

func (h migrationHandler) ImportAuth(ctx context.Context, req *conclavev1.ImportAuthRequest) (*conclavev1.ImportAuthResponse, error) {
	var c check
	c.namespace(req.GetNamespace())
	sent := req.GetAuth()
	auth, err := etcdauth.Encoded{Enabled: sent.GetEnabled(), Revision: sent.GetRevision(), Users: sent.GetUsers(), Roles: sent.GetRoles()}.Decode()
	if err != nil {
		c.invalid("auth", "has an %v", err)
	}
	if auth.IsWithheld() {
		c.invalid("auth", "has no credentials: it was not exported by a cluster administrator")
	}
	if err := c.done(); err != nil {
		return nil, err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	plan, err := h.rights.PlanImport(ctx, where, auth)
	if errors.Is(err, etcdauth.ErrNoRoot) {
		return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_ROOT_NOT_FOUND, "%s", err)
	}
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	if plan.Enables {
		others, err := inventory.OthersInUse(ctx, h.cluster, where, api.ReadOptions{})
		if err != nil {
			return nil, apierror.Unanswered(ctx, err)
		}
		if len(others) > 0 {
			return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_AUTH_DISABLED,
				"enabling authentication would lock out the clients of other namespaces (%s)", inventory.Names(others))
		}
	}
	res := &conclavev1.ImportAuthResponse{
		Users: int64(plan.Users), Roles: int64(plan.Roles), Enables: plan.Enables, RootNeedsCertificate: plan.RootNeedsCertificate, Warnings: plan.Warnings,
	}
	if !req.GetDryRun() {
		res.More, err = h.rights.Import(ctx, plan)
	}
	return res, rightsChanged(ctx, err)
}
