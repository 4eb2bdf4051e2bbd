package auth

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A tenant is a user who is mapped to a namespace for etcd's APIs. The first lookup of a call
// fixes its mapping, and a table with another mapping permits the call nothing. Changing a mapping
// raises the floor, so each shard then forces the call to be authorized by such a table.

// EtcdNamespace returns the namespace that the caller is mapped to. If mapped is false, the node's
// own setting applies. It fails if the namespace was deleted.
func (g *Guard) EtcdNamespace(ctx context.Context) (where api.Namespace, mapped bool, err error) {
	c := callerOf(ctx)
	if g == nil || c == nil {
		return where, false, nil
	}
	if c.mapping.Load() == 0 {
		c.mapping.CompareAndSwap(0, uint64(g.currentMapping(ctx, c))+1)
	}
	id, _ := c.fixedMapping()
	if id == 0 {
		return where, false, nil
	}
	where, err = g.namespaceByID(ctx, id)
	return where, true, err
}

// MayBeTenant reports whether EtcdNamespace may return another namespace once the caller has logged in.
func (g *Guard) MayBeTenant(ctx context.Context) bool {
	if g == nil {
		return false
	}
	t := g.table.Load()
	if t.tenants.Len() == 0 {
		return false
	}
	_, known := t.mappingOf(ctx)
	return !known
}

// fixedMapping returns the mapping that chose the call's namespace, if one did.
func (c *caller) fixedMapping() (id uint32, fixed bool) {
	if c == nil {
		return 0, false
	}
	stored := c.mapping.Load()
	if stored == 0 {
		return 0, false
	}
	return uint32(stored - 1), true
}

// currentMapping returns the ID of the caller's namespace. It is 0 for a caller who is not a user,
// because some calls are open to everybody, and authorization rejects the others.
func (g *Guard) currentMapping(ctx context.Context, c *caller) uint32 {
	t := g.table.Load()
	id, known := t.mappingOf(ctx)
	// The user may have been added or mapped through another node a moment ago.
	outdated := !known && (c.login != nil || c.cert != nil) || t.behind(g.cluster.Floor(api.SystemShard))
	if outdated && !g.leaderless() {
		if now, err := g.latest(ctx); err == nil && now != t {
			id, _ = now.mappingOf(ctx)
		}
	}
	return id
}

// mappingOf returns the caller's mapping, and false if the caller is not a user.
func (t *table) mappingOf(ctx context.Context) (id uint32, known bool) {
	if !t.GetEnabled() {
		return 0, true
	}
	u, refusal := t.who(ctx)
	if refusal != nil {
		return 0, false
	}
	return u.GetEtcdNamespaceId(), true
}

// namespaceByID looks an ID that this node does not know up linearizably before it is rejected.
func (g *Guard) namespaceByID(ctx context.Context, id uint32) (api.Namespace, error) {
	if where, found := g.cluster.LocalNamespaceByID(id); found {
		return where, nil
	}
	all, err := g.cluster.ListNamespaces(ctx)
	if err != nil {
		return api.Namespace{}, err
	}
	for _, ns := range all {
		if ns.GetId() == id && ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			// Commands need the namespace's record in the node's catalog, which this lookup loads.
			return g.cluster.Namespace(ctx, fmt.Sprintf("%s@%d", ns.GetName(), id))
		}
	}
	return api.Namespace{}, &api.RefusedError{Refusal: &logv1.Refusal{
		Reason: logv1.Reason_REASON_NAMESPACE_NOT_FOUND,
		Detail: "the namespace of this user was deleted; an administrator can assign another with `conclave user set`",
	}}
}

// checkMapping rejects a call whose namespace was chosen by another mapping than the user's.
func (u *user) checkMapping(ctx context.Context) *logv1.Refusal {
	if id, fixed := callerOf(ctx).fixedMapping(); !fixed || u == theNode || id == u.GetEtcdNamespaceId() {
		return nil
	}
	return &logv1.Refusal{
		Reason: logv1.Reason_REASON_PERMISSION_DENIED,
		Detail: fmt.Sprintf("the etcd namespace of user %q changed during the request", u.GetName()),
	}
}

// Remapped waits until the mapping that chose the call's namespace has changed, and returns the
// rejection; or until ctx is done, and returns nil.
func (g *Guard) Remapped(ctx context.Context) error {
	for {
		t := g.table.Load()
		if t.GetEnabled() {
			if u, refusal := t.who(ctx); refusal == nil {
				if refusal = u.checkMapping(ctx); refusal != nil {
					return &api.RefusedError{Refusal: refusal}
				}
			}
		}
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return nil
		}
	}
}

// NamespaceForMapping finds a namespace for a cluster administrator. Other callers do not learn
// whether it exists.
func (g *Guard) NamespaceForMapping(ctx context.Context, name string) (api.Namespace, error) {
	if _, err := g.administrators(ctx); err != nil {
		return api.Namespace{}, err
	}
	return g.cluster.Namespace(ctx, name)
}

// AllNamespaces lists the namespaces for a cluster administrator, even those in which it has no
// permissions.
func (g *Guard) AllNamespaces(ctx context.Context) ([]*logv1.Namespace, error) {
	if _, err := g.administrators(ctx); err != nil {
		return nil, err
	}
	return g.cluster.ListNamespaces(ctx)
}

// SetEtcdNamespace maps a user to a namespace. The zero Namespace removes the mapping.
func (g *Guard) SetEtcdNamespace(ctx context.Context, name string, where api.Namespace) error {
	what := "clear the etcd namespace of " + name
	if where.ID != 0 {
		what = "set the etcd namespace of " + name + " to " + where.Name
	}
	return g.Change(ctx, what, &logv1.Command{Body: &logv1.Command_SetEtcdNamespace{
		SetEtcdNamespace: &logv1.SetEtcdNamespace{User: name, NamespaceId: where.ID},
	}})
}

// withoutOtherTenants removes the users who belong to another namespace, and the roles that only
// they have, and reports whether there were any. If mappedOnly is set, that includes users without
// a mapping. Root stays, because authentication requires it.
func withoutOtherTenants(all *queryv1.Rights, namespace uint32, mappedOnly bool) (removed bool) {
	theirs, kept := make(map[string]bool), map[string]bool{root: true}
	all.Users = slices.DeleteFunc(all.Users, func(u *queryv1.User) bool {
		id := u.GetEtcdNamespaceId()
		other := u.GetName() != root && id != namespace && (id != 0 || mappedOnly)
		for _, role := range u.GetRoles() {
			theirs[role] = theirs[role] || other
			kept[role] = kept[role] || !other
		}
		removed = removed || other
		return other
	})
	all.Roles = slices.DeleteFunc(all.Roles, func(r *queryv1.Role) bool {
		return !kept[r.GetName()] && (mappedOnly || theirs[r.GetName()])
	})
	return removed
}
