package conclave

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// EtcdAuth is etcd's authentication data.
type EtcdAuth struct {
	Enabled  bool
	Revision uint64
	// Users and Roles are encoded authpb.User and authpb.Role messages. Users have password hashes.
	Users, Roles [][]byte
}

// SnapshotScope is what a snapshot of a namespace has besides the namespace's data, and what it
// leaves out.
type SnapshotScope struct {
	// Auth is set for the format "etcd". Only a cluster administrator's has credentials.
	Auth EtcdAuth
	// Omitted describes what exists and is not in the snapshot.
	Omitted []string
}

// PrepareSnapshot returns the scope of a snapshot of the client's namespace in the format
// "conclave", "keys" or "etcd".
func (c *Client) PrepareSnapshot(ctx context.Context, format string) (SnapshotScope, error) {
	res, err := call.Retry(ctx, &call.Attempts{Client: c.calls, Effect: call.Reads, Optional: true}, procedures.PrepareSnapshot, &conclavev1.PrepareSnapshotRequest{Namespace: c.namespaceAddress(), Format: format})
	auth := res.GetAuth()
	return SnapshotScope{
		Auth:    EtcdAuth{Enabled: auth.GetEnabled(), Revision: auth.GetRevision(), Users: auth.GetUsers(), Roles: auth.GetRoles()},
		Omitted: res.GetOmitted(),
	}, withOp(err, "prepare a snapshot")
}

// AuthImport describes what ImportAuth changes.
type AuthImport struct {
	// Users and Roles count those that are added.
	Users, Roles int64
	// Enables reports that authentication gets enabled. RootNeedsCertificate then reports that
	// root has no password.
	Enables, RootNeedsCertificate bool
	// Warnings describe what is not imported as it was in etcd.
	Warnings []string
}

// PlanAuthImport returns what ImportAuth would change.
func (c *Client) PlanAuthImport(ctx context.Context, auth EtcdAuth) (AuthImport, error) {
	plan, _, err := c.importAuth(ctx, auth, true)
	return plan, err
}

// ImportAuth adds etcd's users and roles, with permissions for the keys of the client's
// namespace, and then enables authentication if etcd had it enabled. Existing users and roles
// stay as they are. It is idempotent, and requires a cluster administrator.
func (c *Client) ImportAuth(ctx context.Context, auth EtcdAuth) (AuthImport, error) {
	plan, more, err := c.importAuth(ctx, auth, false)
	var last AuthImport
	for more {
		last, more, err = c.importAuth(ctx, auth, false)
	}
	for _, warning := range last.Warnings { // for example, about a user that was added meanwhile
		if !slices.Contains(plan.Warnings, warning) {
			plan.Warnings = append(plan.Warnings, warning)
		}
	}
	return plan, err
}

func (c *Client) importAuth(ctx context.Context, auth EtcdAuth, dryRun bool) (plan AuthImport, more bool, err error) {
	res, err := call.Retry(ctx, &call.Attempts{Client: c.calls, Effect: call.Reads, Optional: true}, procedures.ImportAuth, &conclavev1.ImportAuthRequest{
		Namespace: c.namespaceAddress(), DryRun: dryRun,
		Auth: &conclavev1.EtcdAuth{Enabled: auth.Enabled, Revision: auth.Revision, Users: auth.Users, Roles: auth.Roles},
	})
	return AuthImport{
		Users: res.GetUsers(), Roles: res.GetRoles(), Enables: res.GetEnables(), RootNeedsCertificate: res.GetRootNeedsCertificate(), Warnings: res.GetWarnings(),
	}, res.GetMore(), withOp(err, "import users and roles")
}
