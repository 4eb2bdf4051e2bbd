package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// maxPasswordBytes is bcrypt's limit.
const maxPasswordBytes = 72

type authHandler struct {
	*core
}

// calls are the unary calls of AuthService.
func (h authHandler) calls() []*procedure {
	return []*procedure{
		calling(procedures.Login, h.Login),
		calling(procedures.GetAuth, h.GetAuth),
		calling(procedures.EnableAuth, h.EnableAuth),
		calling(procedures.DisableAuth, h.DisableAuth),
		calling(procedures.AddUser, h.AddUser),
		calling(procedures.DeleteUser, h.DeleteUser),
		calling(procedures.ChangePassword, h.ChangePassword),
		calling(procedures.RevokeTokens, h.RevokeTokens),
		calling(procedures.ListUsers, h.ListUsers),
		calling(procedures.GrantRole, h.GrantRole),
		calling(procedures.RevokeRole, h.RevokeRole),
		calling(procedures.AddRole, h.AddRole),
		calling(procedures.DeleteRole, h.DeleteRole),
		calling(procedures.ListRoles, h.ListRoles),
		calling(procedures.GrantPermission, h.GrantPermission),
		calling(procedures.RevokePermission, h.RevokePermission),
		calling(procedures.SetEtcdNamespace, h.SetEtcdNamespace),
	}
}

func (h authHandler) GetAuth(ctx context.Context, _ *conclavev1.GetAuthRequest) (*conclavev1.GetAuthResponse, error) {
	status, err := h.rights.AuthStatus(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return &conclavev1.GetAuthResponse{
		Enabled: status.Enabled, Revision: status.Revision, User: status.User, Roles: status.Roles,
	}, nil
}

func (h authHandler) EnableAuth(ctx context.Context, _ *conclavev1.EnableAuthRequest) (*conclavev1.EnableAuthResponse, error) {
	return &conclavev1.EnableAuthResponse{}, rightsChanged(ctx, h.rights.EnableAuth(ctx, true))
}

func (h authHandler) DisableAuth(ctx context.Context, _ *conclavev1.DisableAuthRequest) (*conclavev1.DisableAuthResponse, error) {
	return &conclavev1.DisableAuthResponse{}, h.change(ctx, "disable users", nil,
		&logv1.Command{Body: &logv1.Command_DisableAuth{DisableAuth: &logv1.DisableAuth{}}})
}

func (h authHandler) AddUser(ctx context.Context, req *conclavev1.AddUserRequest) (*conclavev1.AddUserResponse, error) {
	var c check
	c.etcdNamespace(req.GetEtcdNamespace())
	c.name("name", req.GetName())
	c.password("password", req.GetPassword())
	for _, role := range req.GetRoles() {
		c.name("roles", role)
	}
	if err := c.done(); err != nil {
		return nil, err
	}
	where, err := h.etcdNamespace(ctx, req.GetEtcdNamespace())
	if err != nil {
		return nil, err
	}
	return &conclavev1.AddUserResponse{}, rightsChanged(ctx, h.rights.AddMappedUser(ctx, req.GetName(), req.GetPassword(), req.GetRoles(), where))
}

func (h authHandler) DeleteUser(ctx context.Context, req *conclavev1.DeleteUserRequest) (*conclavev1.DeleteUserResponse, error) {
	return &conclavev1.DeleteUserResponse{}, h.change(ctx, "delete user "+req.GetName(),
		func(c *check) { c.name("name", req.GetName()) },
		&logv1.Command{Body: &logv1.Command_DeleteUser{DeleteUser: &logv1.DeleteUser{Name: req.GetName()}}})
}

func (h authHandler) ChangePassword(ctx context.Context, req *conclavev1.ChangePasswordRequest) (*conclavev1.ChangePasswordResponse, error) {
	var c check
	c.name("name", req.GetName())
	c.password("password", req.GetPassword())
	if err := c.done(); err != nil {
		return nil, err
	}
	return &conclavev1.ChangePasswordResponse{}, rightsChanged(ctx, h.rights.ChangePassword(ctx, req.GetName(), req.GetPassword()))
}

func (h authHandler) RevokeTokens(ctx context.Context, req *conclavev1.RevokeTokensRequest) (*conclavev1.RevokeTokensResponse, error) {
	return &conclavev1.RevokeTokensResponse{}, h.change(ctx, "revoke the tokens of "+req.GetName(),
		func(c *check) { c.name("name", req.GetName()) },
		&logv1.Command{Body: &logv1.Command_RevokeTokens{RevokeTokens: &logv1.RevokeTokens{Name: req.GetName()}}})
}

func (h authHandler) ListUsers(ctx context.Context, _ *conclavev1.ListUsersRequest) (*conclavev1.ListUsersResponse, error) {
	users, err := h.rights.Users(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	namespaces, err := h.rights.AllNamespaces(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	shown := translate.Each(users, translate.User)
	for i, u := range users {
		shown[i].EtcdNamespace = mappingName(u.GetEtcdNamespaceId(), namespaces)
	}
	return &conclavev1.ListUsersResponse{Users: shown}, nil
}

func (h authHandler) GrantRole(ctx context.Context, req *conclavev1.GrantRoleRequest) (*conclavev1.GrantRoleResponse, error) {
	return &conclavev1.GrantRoleResponse{}, h.change(ctx, "grant role "+req.GetRole()+" to "+req.GetUser(),
		func(c *check) { c.name("user", req.GetUser()); c.name("role", req.GetRole()) },
		&logv1.Command{Body: &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: req.GetUser(), Role: req.GetRole()}}})
}

func (h authHandler) RevokeRole(ctx context.Context, req *conclavev1.RevokeRoleRequest) (*conclavev1.RevokeRoleResponse, error) {
	return &conclavev1.RevokeRoleResponse{}, h.change(ctx, "revoke role "+req.GetRole()+" from "+req.GetUser(),
		func(c *check) { c.name("user", req.GetUser()); c.name("role", req.GetRole()) },
		&logv1.Command{Body: &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: req.GetUser(), Role: req.GetRole()}}})
}

func (h authHandler) AddRole(ctx context.Context, req *conclavev1.AddRoleRequest) (*conclavev1.AddRoleResponse, error) {
	return &conclavev1.AddRoleResponse{}, h.change(ctx, "add role "+req.GetName(),
		func(c *check) { c.name("name", req.GetName()) },
		&logv1.Command{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: req.GetName()}}})
}

func (h authHandler) DeleteRole(ctx context.Context, req *conclavev1.DeleteRoleRequest) (*conclavev1.DeleteRoleResponse, error) {
	return &conclavev1.DeleteRoleResponse{}, h.change(ctx, "delete role "+req.GetName(),
		func(c *check) { c.name("name", req.GetName()) },
		&logv1.Command{Body: &logv1.Command_DeleteRole{DeleteRole: &logv1.DeleteRole{Name: req.GetName()}}})
}

func (h authHandler) ListRoles(ctx context.Context, _ *conclavev1.ListRolesRequest) (*conclavev1.ListRolesResponse, error) {
	roles, err := h.rights.Roles(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	namespaces, err := h.cluster.ListNamespaces(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	names := make(map[uint32]string)
	for _, ns := range namespaces {
		names[ns.GetId()] = ns.GetName()
	}
	out := &conclavev1.ListRolesResponse{}
	for _, role := range roles {
		shown := &conclavev1.Role{Name: role.GetName()}
		for _, p := range role.GetPermissions() {
			shown.Permissions = append(shown.Permissions, translate.Permission(p, names))
		}
		out.Roles = append(out.Roles, shown)
	}
	return out, nil
}

func (h authHandler) GrantPermission(ctx context.Context, req *conclavev1.GrantPermissionRequest) (*conclavev1.GrantPermissionResponse, error) {
	permission, err := h.permission(ctx, req.GetRole(), req.GetPermission(), true)
	if err != nil {
		return nil, err
	}
	return &conclavev1.GrantPermissionResponse{}, h.change(ctx, "grant a permission to role "+req.GetRole()+": "+permitted(req.GetPermission()), nil,
		&logv1.Command{Body: &logv1.Command_GrantPermission{
			GrantPermission: &logv1.GrantPermission{Role: req.GetRole(), Permission: permission, Create: true},
		}})
}

func (h authHandler) RevokePermission(ctx context.Context, req *conclavev1.RevokePermissionRequest) (*conclavev1.RevokePermissionResponse, error) {
	permission, err := h.permission(ctx, req.GetRole(), req.GetPermission(), false)
	if err != nil {
		return nil, err
	}
	what := "revoke a permission from role " + req.GetRole() + ": " + permitted(req.GetPermission())
	if req.GetPermission().GetNamespace() == translate.DeletedNamespace {
		return &conclavev1.RevokePermissionResponse{}, rightsChanged(ctx, h.rights.RevokeInDeleted(ctx, what, req.GetRole(), permission))
	}
	return &conclavev1.RevokePermissionResponse{}, h.change(ctx, what, nil,
		&logv1.Command{Body: &logv1.Command_RevokePermission{
			RevokePermission: &logv1.RevokePermission{Role: req.GetRole(), Permission: permission},
		}})
}

// permitted says for the audit log what a permission is for, e.g. "read,write key billing/*".
func permitted(p *conclavev1.Permission) string {
	words := []string{cmp.Or(p.GetThing(), "everything")}
	if len(p.GetRights()) > 0 {
		words = append([]string{strings.Join(p.GetRights(), ",")}, words...)
	}
	switch names := p.GetNames().(type) {
	case *conclavev1.Permission_Name:
		words = append(words, names.Name)
	case *conclavev1.Permission_Prefix:
		words = append(words, names.Prefix+"*")
	case *conclavev1.Permission_Range:
		words = append(words, fmt.Sprintf("from %q to %q", names.Range.GetFrom(), names.Range.GetTo()))
	}
	if p.GetNamespace() != "" {
		words = append(words, "in namespace", p.GetNamespace())
	}
	return strings.Join(words, " ")
}

// permission checks a permission of a request and translates it for the log.
func (h authHandler) permission(ctx context.Context, role string, p *conclavev1.Permission, granted bool) (*logv1.Permission, error) {
	var c check
	c.name("role", role)
	c.within("permission.", func() { c.permission(p, granted) })
	if err := c.done(); err != nil {
		return nil, err
	}
	out := translate.LogPermission(p)
	if p.GetNamespace() != "" && p.GetNamespace() != translate.DeletedNamespace {
		where, err := h.cluster.Namespace(ctx, p.GetNamespace())
		if err != nil {
			return nil, apierror.Unanswered(ctx, err)
		}
		out.NamespaceId = where.ID
	}
	return out, nil
}

func (c *check) password(field, password string) {
	c.utf8(field, password)
	if len(password) > maxPasswordBytes {
		c.tooLarge(field, "must have at most %d bytes, not %d", maxPasswordBytes, len(password))
	}
}

func (c *check) permission(p *conclavev1.Permission, granted bool) {
	for field, text := range map[string]string{
		"namespace": p.GetNamespace(), "thing": p.GetThing(), "name": p.GetName(), "prefix": p.GetPrefix(),
	} {
		c.utf8(field, text)
	}
	if granted || p.GetNamespace() != translate.DeletedNamespace {
		c.namespace(p.GetNamespace())
	}
	if _, known := translate.Things[p.GetThing()]; !known {
		c.invalid("thing", "must be key, mutex, election, queue, service, rate, counter, barrier, partition, lease, cluster or backup, or empty for everything, not %q", p.GetThing())
	}
	for _, right := range p.GetRights() {
		c.utf8("rights", right)
		if _, known := translate.Rights[right]; !known {
			c.invalid("rights", "must be read, write or admin, not %q", right)
		}
	}
	if granted && len(p.GetRights()) == 0 {
		c.invalid("rights", "must have at least one of read, write and admin")
	}
	if granted && p.GetThing() == "backup" && !slices.Equal(p.GetRights(), []string{"read"}) {
		c.invalid("rights", "must be read for a backup permission; restoring requires admin for the cluster")
	}
	global := p.GetThing() == "cluster" || p.GetThing() == "backup"
	whole := p.GetThing() == "" || p.GetThing() == "lease" || global
	if whole && p.GetNames() != nil {
		c.invalid("names", "cannot be set for leases, backups, the cluster or all resource types")
	}
	if global && p.GetNamespace() != "" {
		c.invalid("namespace", "must be empty for a %s permission", p.GetThing())
	}
	if max(len(p.GetName()), len(p.GetPrefix()), len(p.GetRange().GetFrom()), len(p.GetRange().GetTo())) > maxKeyBytes {
		c.tooLarge("names", "must have at most %d bytes", maxKeyBytes)
	}
}

// change checks a request and carries out its command.
func (h authHandler) change(ctx context.Context, what string, look func(*check), cmd *logv1.Command) error {
	if look != nil {
		var c check
		look(&c)
		if err := c.done(); err != nil {
			return err
		}
	}
	return rightsChanged(ctx, h.rights.Change(ctx, what, cmd))
}

// rightsChanged returns the error of a change of rights.
func rightsChanged(ctx context.Context, err error) error {
	if errors.Is(err, api.ErrUnfinished) {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, "%s", err)
	}
	if err != nil {
		return apierror.Undecided(ctx, err)
	}
	return nil
}
