package rights

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// checkChange rejects a change of users or roles that conflicts with this node's settings.
func (g *Guard) checkChange(cmd *logv1.Command) error {
	switch name := cmd.GetAddUser().GetName(); {
	case cmd.GetDisableAuth() != nil && g.cfg.Required:
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "authentication cannot be disabled; first restart all nodes without --auth-required")
	case g.cfg.Issuers.Has(name):
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT,
			fmt.Sprintf("%q is the name of an issuer; add its users with `conclave user add --no-password %[1]s:SUBJECT`", name))
	}
	return nil
}

// RevokeInDeleted revokes a role's permissions for the resource type and names of like, in all namespaces
// that were deleted.
func (g *Guard) RevokeInDeleted(ctx context.Context, what, role string, like *logv1.Permission) error {
	t, err := g.administrators(ctx)
	if err != nil {
		return err
	}
	record, found := t.roles.Get(role)
	if !found {
		return refused(logv1.Reason_REASON_ROLE_NOT_FOUND, fmt.Sprintf("role %q does not exist", role))
	}
	existing, err := g.cluster.ListNamespaces(ctx) // after the role, so that a new namespace does not seem deleted
	if err != nil {
		return err
	}
	err = refused(logv1.Reason_REASON_PERMISSION_NOT_GRANTED, fmt.Sprintf("role %q has no permission for exactly these names in a deleted namespace", role))
	for _, p := range record.GetPermissions() {
		id := p.GetNamespaceId()
		deleted := id != 0 && !slices.ContainsFunc(existing, func(ns *logv1.Namespace) bool { return ns.GetId() == id })
		if !deleted || p.GetThing() != like.GetThing() || !bytes.Equal(p.GetKey(), like.GetKey()) || !bytes.Equal(p.GetRangeEnd(), like.GetRangeEnd()) {
			continue
		}
		revoke := &logv1.RevokePermission{Role: role, Permission: p}
		if err = g.Change(ctx, what, &logv1.Command{Body: &logv1.Command_RevokePermission{RevokePermission: revoke}}); err != nil {
			return err
		}
	}
	return err
}
