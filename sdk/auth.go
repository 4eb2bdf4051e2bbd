package conclave

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// AuthInfo reports whether authentication is enabled, and which user the client is.
type AuthInfo struct {
	Enabled bool
	// User is the client's user, or empty for an anonymous client. Roles are that user's roles.
	User  string
	Roles []string
}

// UserInfo describes a user.
type UserInfo struct {
	Name  string
	Roles []string
	// HasPassword is false for a user that cannot log in with a password.
	HasPassword bool
	// EtcdNamespace is the namespace that the user gets through etcd's API. It is empty for the
	// node's --etcd-namespace, and "@ID" if the namespace was deleted.
	EtcdNamespace string
}

// RoleInfo describes a role.
type RoleInfo struct {
	Name        string
	Permissions []Permission
}

// Permission grants the users of a role access to a set of resources.
type Permission struct {
	// Namespace is the namespace to which it applies. An empty string means all namespaces.
	Namespace string
	// Thing is the resource type, such as "key", "mutex", "queue" or "cluster". An empty string means all
	// types.
	Thing string
	// Name selects one name, Prefix all names with that prefix, and From and To the range [From, To). If
	// all are empty, the permission applies to every name.
	Name, Prefix string
	From, To     []byte
	// Rights are "read", "write" and "admin", which includes the others.
	Rights []string
}

// Auth reports whether authentication is enabled, and which user the client is.
func (c *Client) Auth(ctx context.Context) (AuthInfo, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetAuth, &conclavev1.GetAuthRequest{})
	if err == nil && res.GetEnabled() && res.GetUser() == "" && c.calls.User != nil {
		// A node never rejects this call, so the pipeline keeps its invalid token.
		a := call.Attempts{Client: c.calls, Effect: call.Reads}
		err = a.Run(ctx, func(at *call.Node, timeout time.Duration) error {
			return c.calls.Authenticated(ctx, at, timeout, func() (err error) {
				res, err = connection.CallAlone(ctx, timeout, at.Quick, procedures.GetAuth, &conclavev1.GetAuthRequest{})
				if err == nil && res.GetEnabled() && res.GetUser() == "" {
					return &Error{Reason: fault.Unauthenticated, Message: "the node rejected the token"}
				}
				return err
			})
		})
	}
	if err != nil {
		return AuthInfo{}, withOp(err, "get the current user")
	}
	return AuthInfo{Enabled: res.GetEnabled(), User: res.GetUser(), Roles: res.GetRoles()}, nil
}

// Permissions returns the permissions of the client's user. For root, and without authentication, that is one
// permission with all rights on everything.
func (c *Client) Permissions(ctx context.Context) ([]Permission, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetPermissions, &conclavev1.GetPermissionsRequest{})
	if err != nil {
		return nil, withOp(err, "get the current user's permissions")
	}
	if !res.GetAuthEnabled() || res.GetRoot() {
		return []Permission{{Rights: []string{"read", "write", "admin"}}}, nil
	}
	return each(res.GetPermissions(), permissionFrom), nil
}

// EnableAuth enables authentication, after which the cluster rejects any request that no permission
// allows. The user "root", which has all permissions, must exist.
func (c *Client) EnableAuth(ctx context.Context) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.EnableAuth, &conclavev1.EnableAuthRequest{})
	return withOp(err, "enable authentication")
}

// DisableAuth disables authentication, which gives every client full access. Users and roles are kept.
// It fails while a user has an etcd namespace.
func (c *Client) DisableAuth(ctx context.Context) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DisableAuth, &conclavev1.DisableAuthRequest{})
	return withOp(err, "disable authentication")
}

// AddUser adds a user. A user without a password can authenticate with a client certificate
// or an ID token.
func (c *Client) AddUser(ctx context.Context, name, password string, roles ...string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.AddUser, &conclavev1.AddUserRequest{Name: name, Password: password, Roles: roles})
	return withOp(err, "add user %q", name)
}

// DeleteUser deletes a user.
func (c *Client) DeleteUser(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DeleteUser, &conclavev1.DeleteUserRequest{Name: name})
	return withOp(err, "delete user %q", name)
}

// ChangePassword changes a user's password and revokes the user's login tokens.
func (c *Client) ChangePassword(ctx context.Context, name, password string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.ChangePassword, &conclavev1.ChangePasswordRequest{Name: name, Password: password})
	return withOp(err, "change the password of %q", name)
}

// RevokeTokens revokes a user's login tokens. The password remains valid for new logins.
func (c *Client) RevokeTokens(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.RevokeTokens, &conclavev1.RevokeTokensRequest{Name: name})
	return withOp(err, "revoke the tokens of %q", name)
}

// Users returns all users.
func (c *Client) Users(ctx context.Context) ([]UserInfo, error) {
	res, err := call.Read(ctx, c.calls, procedures.ListUsers, &conclavev1.ListUsersRequest{})
	if err != nil {
		return nil, withOp(err, "list users")
	}
	return each(res.GetUsers(), func(u *conclavev1.User) UserInfo {
		return UserInfo{Name: u.GetName(), Roles: u.GetRoles(), HasPassword: u.GetHasPassword(), EtcdNamespace: u.GetEtcdNamespace()}
	}), nil
}

// GrantRole grants a role to a user.
func (c *Client) GrantRole(ctx context.Context, user, role string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.GrantRole, &conclavev1.GrantRoleRequest{User: user, Role: role})
	return withOp(err, "grant role %q to %q", role, user)
}

// RevokeRole revokes a role from a user.
func (c *Client) RevokeRole(ctx context.Context, user, role string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.RevokeRole, &conclavev1.RevokeRoleRequest{User: user, Role: role})
	return withOp(err, "revoke role %q from %q", role, user)
}

// AddRole adds a role without permissions.
func (c *Client) AddRole(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.AddRole, &conclavev1.AddRoleRequest{Name: name})
	return withOp(err, "add role %q", name)
}

// DeleteRole deletes a role and revokes it from all users.
func (c *Client) DeleteRole(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DeleteRole, &conclavev1.DeleteRoleRequest{Name: name})
	return withOp(err, "delete role %q", name)
}

// Roles returns all roles with their permissions.
func (c *Client) Roles(ctx context.Context) ([]RoleInfo, error) {
	res, err := call.Read(ctx, c.calls, procedures.ListRoles, &conclavev1.ListRolesRequest{})
	if err != nil {
		return nil, withOp(err, "list roles")
	}
	return each(res.GetRoles(), func(r *conclavev1.Role) RoleInfo {
		return RoleInfo{Name: r.GetName(), Permissions: each(r.GetPermissions(), permissionFrom)}
	}), nil
}

// GrantPermission adds a permission to a role, or replaces the Rights of an existing permission for
// the same resources. It creates the role if necessary.
func (c *Client) GrantPermission(ctx context.Context, role string, p Permission) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.GrantPermission, &conclavev1.GrantPermissionRequest{Role: role, Permission: p.message()})
	return withOp(err, "grant a permission to role %q", role)
}

// RevokePermission removes a role's permission for exactly these resources. It ignores Rights.
func (c *Client) RevokePermission(ctx context.Context, role string, p Permission) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.RevokePermission, &conclavev1.RevokePermissionRequest{Role: role, Permission: p.message()})
	return withOp(err, "revoke a permission from role %q", role)
}

func (p Permission) message() *conclavev1.Permission {
	m := &conclavev1.Permission{Namespace: p.Namespace, Thing: p.Thing, Rights: p.Rights}
	switch {
	case p.Name != "":
		m.Names = &conclavev1.Permission_Name{Name: p.Name}
	case p.Prefix != "":
		m.Names = &conclavev1.Permission_Prefix{Prefix: p.Prefix}
	case len(p.From) > 0 || len(p.To) > 0:
		m.Names = &conclavev1.Permission_Range{Range: &conclavev1.NameRange{From: p.From, To: p.To}}
	}
	return m
}

func permissionFrom(m *conclavev1.Permission) Permission {
	return Permission{
		Namespace: m.GetNamespace(), Thing: m.GetThing(), Name: m.GetName(), Prefix: m.GetPrefix(),
		From: m.GetRange().GetFrom(), To: m.GetRange().GetTo(), Rights: m.GetRights(),
	}
}

// AddEtcdUser is AddUser for a user who gets a namespace through etcd's API, instead of the node's
// --etcd-namespace. Authentication must be enabled.
func (c *Client) AddEtcdUser(ctx context.Context, name, password, namespace string, roles ...string) error {
	req := &conclavev1.AddUserRequest{Name: name, Password: password, Roles: roles, EtcdNamespace: namespace}
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.AddUser, req)
	return withOp(err, "add user %q", name)
}

// SetEtcdNamespace sets the namespace that a user gets through etcd's API, and ends the user's
// streams there. An empty namespace means the node's --etcd-namespace.
func (c *Client) SetEtcdNamespace(ctx context.Context, user, namespace string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.SetEtcdNamespace, &conclavev1.SetEtcdNamespaceRequest{User: user, EtcdNamespace: namespace})
	return withOp(err, "set the etcd namespace of %q", user)
}
