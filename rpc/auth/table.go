package auth

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/tidwall/btree"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// root is the role that permits everything.
const root = "root"

// table is all users, roles and permissions at one revision. It does not change.
type table struct {
	*queryv1.Rights // without users and roles, which are below
	users           *btree.Map[string, *user]
	ids             *btree.Map[uint64, *user]
	roles           *btree.Map[string, *queryv1.Role]
	tenants         *btree.Map[uint64, *user] // the users with an etcd namespace, by ID
	// required is Config.Required or Config.OnlyAuthenticated.
	required bool
	// replaced is closed when the node has a later one.
	replaced chan struct{}
}

func newTable(rights *queryv1.Rights) *table {
	nothing := &table{users: new(btree.Map[string, *user]), ids: new(btree.Map[uint64, *user]), roles: new(btree.Map[string, *queryv1.Role])}
	nothing.tenants = new(btree.Map[uint64, *user])
	return nothing.after(rights)
}

// after returns the table after changes. It shares what did not change, so the cost is that of the
// changes; one of a role costs a look at each user. Calls must not overlap.
func (t *table) after(changes *queryv1.Rights) *table {
	next := &table{
		Rights: &queryv1.Rights{
			Revision: changes.GetRevision(), Enabled: changes.GetEnabled(), Floor: changes.GetFloor(), TokenKey: changes.GetTokenKey(),
			EtcdCertificates: changes.GetEtcdCertificates(), FromEtcd: changes.GetFromEtcd(),
		},
		users: t.users.Copy(), ids: t.ids.Copy(), roles: t.roles.Copy(), tenants: t.tenants.Copy(),
		replaced: make(chan struct{}),
	}
	changed := make(map[string]bool)
	for _, name := range changes.GetGoneRoles() {
		next.roles.Delete(name)
		changed[name] = true
	}
	for _, role := range changes.GetRoles() {
		next.roles.Set(role.GetName(), role)
		changed[role.GetName()] = true
	}
	if len(changed) > 0 {
		t.users.Scan(func(_ string, u *user) bool {
			if slices.ContainsFunc(u.GetRoles(), func(role string) bool { return changed[role] }) {
				next.set(u.User)
			}
			return true
		})
	}
	for _, name := range changes.GetGoneUsers() {
		next.remove(name)
	}
	for _, record := range changes.GetUsers() {
		next.remove(record.GetName()) // who had the name before
		next.set(record)
	}
	return next
}

// set adds a user with the permissions of its roles. Only after may call it.
func (t *table) set(record *queryv1.User) {
	u := &user{User: record, root: slices.Contains(record.GetRoles(), root)}
	for _, name := range record.GetRoles() {
		role, _ := t.roles.Get(name)
		u.permissions = append(u.permissions, role.GetPermissions()...)
	}
	u.administers = u.root || slices.ContainsFunc(u.permissions, func(p *logv1.Permission) bool {
		return p.GetRight()&logv1.Right_RIGHT_ADMIN != 0
	})
	t.users.Set(record.GetName(), u)
	t.ids.Set(record.GetId(), u)
	if record.GetEtcdNamespaceId() != 0 {
		t.tenants.Set(record.GetId(), u)
	}
}

func (t *table) remove(name string) {
	if u, found := t.users.Delete(name); found {
		t.ids.Delete(u.GetId())
		t.tenants.Delete(u.GetId())
	}
}

// named returns the user with a name, nil if there is none.
func (t *table) named(name string) *user {
	u, _ := t.users.Get(name)
	return u
}

// numbered returns the user with an ID, nil if there is none.
func (t *table) numbered(id uint64) *user {
	u, _ := t.ids.Get(id)
	return u
}

// behind reports whether a shard with a floor has heard of later rights than the table's.
// Enabling users takes no revision.
func (t *table) behind(floor uint64) bool {
	return t.GetRevision() < floor || t.GetRevision() == floor && floor > 0 && !t.GetEnabled()
}

// user is a user with the permissions of all roles.
type user struct {
	*queryv1.User
	root        bool
	administers bool // anything at all
	permissions []*logv1.Permission
	// merged has the names that the permissions cover together, for what was asked so far.
	merged atomic.Pointer[map[scope]spans]
}

// scope is one right to the things of a kind in a namespace.
type scope struct {
	namespace uint32
	thing     logv1.Thing
	right     logv1.Right
}

// singleRights are the rights that a sum is made of.
var singleRights = []logv1.Right{logv1.Right_RIGHT_READ, logv1.Right_RIGHT_WRITE, logv1.Right_RIGHT_ADMIN}

// may reports whether the user has what a command or query in a namespace needs.
func (u *user) may(namespace uint32, need entry.Need) bool {
	switch {
	case need.Right&logv1.Right_RIGHT_NOBODY != 0:
		return u == theNode
	case u.root, need.Thing == logv1.Thing_THING_BACKUP && u.may(0, clusterAdmin):
		return true
	case need.Right == logv1.Right_RIGHT_USER:
		return need.Thing != anyPermission.Thing || !u.outsider(namespace)
	}
	for _, right := range singleRights {
		if need.Right&right != 0 && !u.covered(scope{namespace, need.Thing, right}).cover(need.Name, need.RangeEnd) {
			return false
		}
	}
	return true
}

// enters reports whether the user may do anything in a namespace.
func (u *user) enters(namespace uint32) bool {
	return u.root || slices.ContainsFunc(u.permissions, func(p *logv1.Permission) bool {
		return p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace
	})
}

// covered returns the names in a scope.
func (u *user) covered(in scope) spans {
	known := u.merged.Load()
	if known != nil {
		if s, ok := (*known)[in]; ok {
			return s
		}
	}
	var s spans
	for _, p := range u.permissions {
		if (p.GetNamespaceId() == 0 || p.GetNamespaceId() == in.namespace) &&
			(p.GetThing() == 0 && in.thing != logv1.Thing_THING_BACKUP || p.GetThing() == in.thing) &&
			(p.GetRight()&in.right != 0 || p.GetRight()&logv1.Right_RIGHT_ADMIN != 0) {
			s = append(s, spanOf(p.GetKey(), p.GetRangeEnd()))
		}
	}
	s = s.merge()
	next := map[scope]spans{in: s}
	if known != nil {
		maps.Copy(next, *known)
	}
	u.merged.CompareAndSwap(known, &next) // who loses computes it again
	return s
}

// writes returns the keys of a namespace that the user may write.
func (u *user) writes(namespace uint32) []*logv1.KeyRange {
	return u.names(scope{namespace, logv1.Thing_THING_KEY, logv1.Right_RIGHT_WRITE})
}

// names returns the names in a scope, in order.
func (u *user) names(in scope) []*logv1.KeyRange {
	var ranges []*logv1.KeyRange
	for _, s := range u.covered(in) {
		to := []byte(s.to)
		if s.endless {
			to = []byte{0}
		}
		ranges = append(ranges, &logv1.KeyRange{Key: []byte(s.from), RangeEnd: to})
	}
	return ranges
}
