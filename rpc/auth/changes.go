package auth

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/openports"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// checkChange rejects a change of users or roles that conflicts with the nodes' settings.
func (g *Guard) checkChange(ctx context.Context, cmd *logv1.Command) error {
	switch name := cmd.GetAddUser().GetName(); {
	case cmd.GetDisableAuth() != nil && g.cfg.Required:
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "authentication cannot be disabled; first restart all nodes without --auth-required")
	case cmd.GetDisableAuth() != nil && g.Enabled():
		return g.checkOpenPorts(ctx, false)
	case cmd.GetEnableAuth() != nil && !g.Enabled():
		return g.checkOpenPorts(ctx, true)
	case g.cfg.Issuers.Has(name):
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT,
			fmt.Sprintf("%q is the name of an issuer; add its users with `conclave user add --no-password %[1]s:SUBJECT`", name))
	}
	return nil
}

// checkOpenPorts rejects enabling or disabling authentication if a member would then have a port that its
// policy forbids. One that does not report its ports is judged by its peer URL, and by this node's policy.
func (g *Guard) checkOpenPorts(ctx context.Context, enable bool) error {
	for _, m := range g.cluster.MembersView(ctx) {
		ports := m.Status.GetOpenPorts()
		if url := m.Node.GetPeerUrl(); ports == nil && enable && strings.HasPrefix(url, "http://") && config.Remote(url) {
			ports = &peerv1.OpenPorts{Policy: g.cfg.OpenPorts.GetPolicy(), PeerUrls: []string{url}}
		}
		if err := openports.Check(ports, enable); err != nil {
			return refused(logv1.Reason_REASON_INVALID_ARGUMENT, fmt.Sprintf("first change the settings of node %q, where %v", m.Node.GetName(), err))
		}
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
