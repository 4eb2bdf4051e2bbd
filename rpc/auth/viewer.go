package auth

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/security/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Viewer is a caller with its permissions at one moment. Asking it audits nothing.
type Viewer struct {
	user     *user
	enabled  bool
	revision uint64
}

// ViewerID is equal for viewers that may read the same.
type ViewerID struct{ user, revision uint64 }

// Viewer returns the caller, or an error if it is no user. It uses this node's copy of the
// permissions unless that is known to be outdated, so it usually needs no quorum.
func (g *Guard) Viewer(ctx context.Context) (Viewer, error) {
	if g == nil {
		return Viewer{user: theNode}, nil // there are no users
	}
	var by *user
	identify := func(t *table) (refusal *logv1.Refusal) {
		by, refusal = t.allow(ctx, 0, func(func(entry.Need)) {})
		return refusal
	}
	t := g.table.Load()
	refusal := identify(t)
	if refusal.GetReason() == logv1.Reason_REASON_NOT_LOGGED_IN && g.leaderless() {
		g.refused(ctx, t, refusal) // a read of newer permissions would only time out
	} else {
		t, refusal = g.decide(ctx, identify)
	}
	if refusal != nil {
		return Viewer{}, &api.RefusedError{Refusal: refusal}
	}
	return Viewer{user: by, enabled: t.GetEnabled(), revision: t.GetRevision()}, nil
}

// leaderless reports whether this node knows no leader of the shard that has the permissions.
func (g *Guard) leaderless() bool {
	return slices.ContainsFunc(g.cluster.Status().Shards, func(s api.ShardStatus) bool { return s.Shard == api.SystemShard && s.Leader == "" })
}

// ID returns the viewer's ID, which changes with any user, role or permission.
func (v Viewer) ID() ViewerID {
	if v.user.root {
		return ViewerID{}
	}
	return ViewerID{v.user.GetId(), v.revision}
}

// Reads reports whether the viewer may read a resource.
func (v Viewer) Reads(namespace uint32, thing logv1.Thing, name string) bool {
	return v.user.may(namespace, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: thing, Name: []byte(name)})
}

// ReadsAll reports whether the viewer may read all resources of some types.
func (v Viewer) ReadsAll(namespace uint32, things ...logv1.Thing) bool {
	return v.user.readsAll(namespace, things)
}

// SeesMetrics reports whether the viewer may see the metrics of a namespace.
func (v Viewer) SeesMetrics(namespace uint32) bool { return v.user.readsAll(namespace, measured) }

// seesUser reports whether the viewer may know of a user: as that user, or as one who may list all.
func (v Viewer) seesUser(name string) bool {
	return v.user.may(0, clusterAdmin) || name != "" && name == v.user.GetName()
}

// Permissions describes what a viewer may do. The slices must not be changed.
type Permissions struct {
	Enabled, Root bool
	User          string
	Roles         []string
	Granted       []*logv1.Permission
}

// Permissions returns the viewer's permissions.
func (v Viewer) Permissions() Permissions {
	return Permissions{
		Enabled: v.enabled, Root: v.enabled && v.user.root, User: v.user.GetName(), Roles: v.user.GetRoles(), Granted: v.user.permissions,
	}
}

func (u *user) readsAll(namespace uint32, things []logv1.Thing) bool {
	return !slices.ContainsFunc(things, func(thing logv1.Thing) bool {
		return !u.may(namespace, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: thing, RangeEnd: []byte{0}})
	})
}

// MembersView is cluster.MembersView for any user.
func (g *Guard) MembersView(ctx context.Context) ([]cluster.Member, error) {
	if _, err := g.Viewer(ctx); err != nil {
		return nil, err
	}
	return g.cluster.MembersView(ctx), nil
}

// DueCertificates returns the client certificates that need renewal, of the users that the viewer may see.
func (g *Guard) DueCertificates(v Viewer) []secure.ClientUse {
	if g == nil {
		return nil
	}
	return slices.DeleteFunc(g.cluster.ClientCertificates(), func(use secure.ClientUse) bool { return !use.Due || !v.seesUser(use.User) })
}
