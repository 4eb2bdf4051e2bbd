package auth

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Auth is the state of users for a caller.
type Auth struct {
	Enabled  bool
	Revision uint64
	// User is the caller's name, empty if it is nobody.
	User  string
	Roles []string
}

// AuthStatus returns whether users are enabled, and who the caller is. It is open to everybody.
func (g *Guard) AuthStatus(ctx context.Context) (Auth, error) {
	t, err := g.latest(ctx)
	if err != nil {
		return Auth{}, err
	}
	status := Auth{Enabled: t.GetEnabled(), Revision: t.GetRevision()}
	if u, refusal := t.who(ctx); refusal == nil && u != theNode {
		status.User, status.Roles = u.GetName(), u.GetRoles()
	}
	return status, nil
}

// Users returns all users, without secrets, to who may administer the cluster.
func (g *Guard) Users(ctx context.Context) ([]*queryv1.User, error) {
	t, err := g.administrators(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*queryv1.User, 0, t.users.Len())
	t.users.Scan(func(_ string, u *user) bool {
		all = append(all, publicUser(u))
		return true
	})
	return all, nil
}

// User returns one user, without secrets, to itself and to who may administer the cluster.
// It is nil if there is none.
func (g *Guard) User(ctx context.Context, name string) (*queryv1.User, error) {
	t, err := g.latest(ctx)
	if err != nil {
		return nil, err
	}
	if u, refusal := t.who(ctx); refusal != nil || u.GetName() != name {
		if t, err = g.administrators(ctx); err != nil {
			return nil, err
		}
	}
	if u := t.named(name); u != nil {
		return publicUser(u), nil
	}
	return nil, nil
}

// publicUser returns a user without the hash; the one of a user with a password is not empty.
func publicUser(u *user) *queryv1.User {
	public := &queryv1.User{Name: u.GetName(), Id: u.GetId(), Roles: u.GetRoles(), EtcdNamespaceId: u.GetEtcdNamespaceId()}
	if u.hash() != nil {
		public.PasswordHash = []byte{0}
	}
	return public
}

// Roles returns all roles to who may administer the cluster.
func (g *Guard) Roles(ctx context.Context) ([]*queryv1.Role, error) {
	t, err := g.administrators(ctx)
	if err != nil {
		return nil, err
	}
	return t.roles.Values(), nil
}

// Role returns one role to its users, and to who may administer the cluster. It is nil if
// there is none.
func (g *Guard) Role(ctx context.Context, name string) (*queryv1.Role, error) {
	t, err := g.latest(ctx)
	if err != nil {
		return nil, err
	}
	if u, refusal := t.who(ctx); refusal != nil || !slices.Contains(u.GetRoles(), name) {
		if t, err = g.administrators(ctx); err != nil {
			return nil, err
		}
	}
	role, _ := t.roles.Get(name)
	return role, nil
}

// administrators returns the latest table to who may administer the cluster.
func (g *Guard) administrators(ctx context.Context) (*table, error) {
	return g.require(ctx, clusterAdmin)
}

// AddUser adds a user; an empty password is none.
func (g *Guard) AddUser(ctx context.Context, name, password string, roles []string) error {
	return g.AddMappedUser(ctx, name, password, roles, api.Namespace{})
}

// AddMappedUser adds a user who gets a namespace through etcd's APIs, unless that is zero.
func (g *Guard) AddMappedUser(ctx context.Context, name, password string, roles []string, where api.Namespace) error {
	if _, err := g.administrators(ctx); err != nil {
		return err // before a hash is computed for it
	}
	hash, err := g.logins.hashPassword(ctx, password)
	if err != nil {
		return err
	}
	what := strings.TrimSpace("add user " + name + " " + strings.Join(roles, " "))
	if where.ID != 0 {
		what += " with the etcd namespace " + where.Name
	}
	return g.Change(ctx, what, &logv1.Command{Body: &logv1.Command_AddUser{
		AddUser: &logv1.AddUser{Name: name, PasswordHash: hash, Roles: roles, EtcdNamespaceId: where.ID},
	}})
}

// ChangePassword changes a user's password; an empty one is none.
func (g *Guard) ChangePassword(ctx context.Context, name, password string) error {
	if _, err := g.administrators(ctx); err != nil {
		return err
	}
	hash, err := g.logins.hashPassword(ctx, password)
	if err != nil {
		return err
	}
	return g.Change(ctx, "change the password of "+name, &logv1.Command{Body: &logv1.Command_ChangePassword{
		ChangePassword: &logv1.ChangePassword{Name: name, PasswordHash: hash},
	}})
}

// EnableAuth enables users. If grantRoot is set, the user "root" gets its role.
func (g *Guard) EnableAuth(ctx context.Context, grantRoot bool) error {
	t, err := g.administrators(ctx)
	if err != nil {
		return err
	}
	warning, err := g.checkLockout(ctx, t)
	if err != nil {
		return err
	}
	err = g.Change(ctx, "enable users", &logv1.Command{Body: &logv1.Command_EnableAuth{
		EnableAuth: &logv1.EnableAuth{TokenKey: newTokenKey(), GrantRoot: grantRoot},
	}})
	if warning != "" && g.Enabled() {
		g.log.Warn().Msg(warning)
	}
	return err
}

// ResetRootPassword sets the bcrypt hash of root's password on the node's own authority. It must
// not be reachable from the network.
func (g *Guard) ResetRootPassword(ctx context.Context, hash []byte) error {
	return g.Change(Node(ctx), "reset the password of root through the data directory", &logv1.Command{Body: &logv1.Command_ChangePassword{
		ChangePassword: &logv1.ChangePassword{Name: root, PasswordHash: hash},
	}})
}

// Change carries out a command about users, roles or permissions, for who may administer the
// cluster. It returns once it counts on all shards.
func (g *Guard) Change(ctx context.Context, what string, cmd *logv1.Command) error {
	err := g.administer(ctx, what, func(ctx context.Context) error {
		if err := g.checkChange(ctx, cmd); err != nil {
			return err
		}
		return g.cluster.Tables().ChangeRights(ctx, cmd)
	})
	if err != nil {
		return err
	}
	if err := g.load(ctx, api.ReadOptions{Serializable: true}); err != nil {
		return err
	}
	if g.settle(ctx) != nil {
		return api.ErrUnfinished
	}
	return nil
}

// Enabled reports whether users are enabled, as far as this node knows.
func (g *Guard) Enabled() bool { return g.table.Load().GetEnabled() }

func newTokenKey() []byte {
	key := make([]byte, 32)
	rand.Read(key) // it never fails
	return key
}
