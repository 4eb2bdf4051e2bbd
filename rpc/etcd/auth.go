package etcd

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"unicode"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

// authServer is etcd's Auth service. etcd's permissions are for keys, so it shows and changes
// those for keys of the caller's namespace, and leaves the others alone.
type authServer struct {
	*Server
	pb.UnsafeAuthServer
}

var _ pb.AuthServer = authServer{}

// root is the role that permits everything, without permissions of its own.
const root = "root"

// maxNameBytes is the limit of names in the native API.
const maxNameBytes = 256

// checkName refuses what cannot be the name of a user or a role. A zero byte would end it in
// the store, where it would be another one's.
func checkName(name string) error {
	if len(name) > maxNameBytes || strings.ContainsFunc(name, unicode.IsControl) {
		return status.Errorf(codes.InvalidArgument, "conclave: a name must have at most %d bytes and no control characters", maxNameBytes)
	}
	return nil
}

// authHeader returns the header of a response that reads no keys.
func (a authServer) authHeader(ctx context.Context) (*pb.ResponseHeader, error) {
	if _, err := a.where(ctx); err != nil { // as the caller, whose mapping chooses it
		return nil, a.explain(ctx, err)
	}
	if a.config.Rights.MayBeTenant(ctx) {
		return a.bareHeader(), nil
	}
	return a.presentHeader(auth.Node(ctx), true) // a caller that got this far may know the revision
}

// changed returns the header after a change, or its error.
func (a authServer) changed(ctx context.Context, err error) (*pb.ResponseHeader, error) {
	if err != nil {
		return nil, a.explain(ctx, err)
	}
	return a.authHeader(ctx)
}

// AuthStatus reports whether authentication is enabled. As in etcd, everybody may ask.
func (a authServer) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	status, err := a.config.Rights.AuthStatus(ctx)
	header, err := a.changed(ctx, err)
	if err != nil {
		return nil, err
	}
	return &pb.AuthStatusResponse{Header: header, Enabled: status.Enabled, AuthRevision: status.Revision}, nil
}

// AuthEnable enables authentication. There must be a user "root" with the role "root".
func (a authServer) AuthEnable(ctx context.Context, _ *pb.AuthEnableRequest) (*pb.AuthEnableResponse, error) {
	header, err := a.changed(ctx, a.config.Rights.EnableAuth(ctx, false))
	if err == errRootNotFound {
		if user, _ := a.config.Rights.User(ctx, root); user != nil {
			return nil, rpctypes.ErrGRPCRootRoleNotExist
		}
		return nil, rpctypes.ErrGRPCRootUserNotExist
	}
	if err != nil {
		return nil, err
	}
	return &pb.AuthEnableResponse{Header: header}, nil
}

// AuthDisable disables authentication.
func (a authServer) AuthDisable(ctx context.Context, _ *pb.AuthDisableRequest) (*pb.AuthDisableResponse, error) {
	header, err := a.change(ctx, "disable users", &logv1.Command{Body: &logv1.Command_DisableAuth{DisableAuth: &logv1.DisableAuth{}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthDisableResponse{Header: header}, nil
}

// Authenticate returns a token.
func (a authServer) Authenticate(ctx context.Context, req *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	if err := checkName(req.GetName()); err != nil {
		return nil, err
	}
	token, _, err := a.config.Rights.Login(ctx, req.GetName(), req.GetPassword())
	header, err := a.changed(a.config.Rights.Caller(ctx, token, nil, ""), err) // of the user's namespace
	if err != nil {
		return nil, err
	}
	return &pb.AuthenticateResponse{Header: header, Token: token}, nil
}

// UserAdd adds a user.
func (a authServer) UserAdd(ctx context.Context, req *pb.AuthUserAddRequest) (*pb.AuthUserAddResponse, error) {
	if req.GetName() == "" {
		return nil, rpctypes.ErrGRPCUserEmpty
	}
	if err := checkName(req.GetName()); err != nil {
		return nil, err
	}
	password := req.GetPassword()
	if req.GetOptions().GetNoPassword() {
		password = ""
	}
	header, err := a.changed(ctx, a.config.Rights.AddUser(ctx, req.GetName(), password, nil))
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserAddResponse{Header: header}, nil
}

// UserGet returns the roles of a user to that user and to root.
func (a authServer) UserGet(ctx context.Context, req *pb.AuthUserGetRequest) (*pb.AuthUserGetResponse, error) {
	user, err := a.config.Rights.User(ctx, req.GetName())
	header, err := a.changed(ctx, err)
	switch {
	case err != nil:
		return nil, err
	case user == nil:
		return nil, rpctypes.ErrGRPCUserNotFound
	}
	return &pb.AuthUserGetResponse{Header: header, Roles: user.GetRoles()}, nil
}

// UserList returns the names of all users.
func (a authServer) UserList(ctx context.Context, _ *pb.AuthUserListRequest) (*pb.AuthUserListResponse, error) {
	users, err := a.config.Rights.Users(ctx)
	header, err := a.changed(ctx, err)
	if err != nil {
		return nil, err
	}
	res := &pb.AuthUserListResponse{Header: header}
	for _, user := range users {
		res.Users = append(res.Users, user.GetName())
	}
	return res, nil
}

// UserDelete deletes a user.
func (a authServer) UserDelete(ctx context.Context, req *pb.AuthUserDeleteRequest) (*pb.AuthUserDeleteResponse, error) {
	header, err := a.change(ctx, "delete user "+req.GetName(),
		&logv1.Command{Body: &logv1.Command_DeleteUser{DeleteUser: &logv1.DeleteUser{Name: req.GetName()}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserDeleteResponse{Header: header}, nil
}

// UserChangePassword changes a user's password.
func (a authServer) UserChangePassword(ctx context.Context, req *pb.AuthUserChangePasswordRequest) (*pb.AuthUserChangePasswordResponse, error) {
	header, err := a.changed(ctx, a.config.Rights.ChangePassword(ctx, req.GetName(), req.GetPassword()))
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserChangePasswordResponse{Header: header}, nil
}

// UserGrantRole gives a role to a user.
func (a authServer) UserGrantRole(ctx context.Context, req *pb.AuthUserGrantRoleRequest) (*pb.AuthUserGrantRoleResponse, error) {
	header, err := a.change(ctx, "grant role "+req.GetRole()+" to "+req.GetUser(),
		&logv1.Command{Body: &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: req.GetUser(), Role: req.GetRole()}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserGrantRoleResponse{Header: header}, nil
}

// UserRevokeRole takes a role from a user.
func (a authServer) UserRevokeRole(ctx context.Context, req *pb.AuthUserRevokeRoleRequest) (*pb.AuthUserRevokeRoleResponse, error) {
	header, err := a.change(ctx, "revoke role "+req.GetRole()+" from "+req.GetName(),
		&logv1.Command{Body: &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: req.GetName(), Role: req.GetRole()}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthUserRevokeRoleResponse{Header: header}, nil
}

// RoleAdd adds a role.
func (a authServer) RoleAdd(ctx context.Context, req *pb.AuthRoleAddRequest) (*pb.AuthRoleAddResponse, error) {
	if req.GetName() == "" {
		return nil, rpctypes.ErrGRPCRoleEmpty
	}
	if err := checkName(req.GetName()); err != nil {
		return nil, err
	}
	header, err := a.change(ctx, "add role "+req.GetName(),
		&logv1.Command{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: req.GetName()}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthRoleAddResponse{Header: header}, nil
}

// RoleGet returns the permissions of a role for keys, to its users and to root.
func (a authServer) RoleGet(ctx context.Context, req *pb.AuthRoleGetRequest) (*pb.AuthRoleGetResponse, error) {
	role, err := a.config.Rights.Role(ctx, req.GetRole())
	header, err := a.changed(ctx, err)
	switch {
	case err != nil:
		return nil, err
	case role == nil:
		return nil, rpctypes.ErrGRPCRoleNotFound
	case role.GetName() == root:
		return &pb.AuthRoleGetResponse{Header: header, Perm: []*authpb.Permission{
			{PermType: authpb.Permission_READWRITE, Key: []byte{}, RangeEnd: []byte{0}},
		}}, nil
	}
	where, err := a.where(ctx)
	if err != nil {
		return nil, a.explain(ctx, err)
	}
	return &pb.AuthRoleGetResponse{Header: header, Perm: keyPermissions(role, where)}, nil
}

// keyPermissions returns the permissions of a role for the keys of a namespace.
func keyPermissions(role *queryv1.Role, where api.Namespace) []*authpb.Permission {
	var shown []*authpb.Permission
	for _, p := range role.GetPermissions() {
		here := p.GetNamespaceId() == 0 || p.GetNamespaceId() == where.ID
		ofKeys := p.GetThing() == logv1.Thing_THING_KEY || p.GetThing() == logv1.Thing_THING_UNSPECIFIED
		if !here || !ofKeys {
			continue
		}
		kind := authpb.Permission_READWRITE
		switch p.GetRight() {
		case logv1.Right_RIGHT_READ:
			kind = authpb.Permission_READ
		case logv1.Right_RIGHT_WRITE:
			kind = authpb.Permission_WRITE
		}
		shown = append(shown, &authpb.Permission{PermType: kind, Key: p.GetKey(), RangeEnd: p.GetRangeEnd()})
	}
	return shown
}

// RoleList returns the names of all roles.
func (a authServer) RoleList(ctx context.Context, _ *pb.AuthRoleListRequest) (*pb.AuthRoleListResponse, error) {
	roles, err := a.config.Rights.Roles(ctx)
	header, err := a.changed(ctx, err)
	if err != nil {
		return nil, err
	}
	res := &pb.AuthRoleListResponse{Header: header}
	for _, role := range roles {
		res.Roles = append(res.Roles, role.GetName())
	}
	return res, nil
}

// RoleDelete deletes a role.
func (a authServer) RoleDelete(ctx context.Context, req *pb.AuthRoleDeleteRequest) (*pb.AuthRoleDeleteResponse, error) {
	header, err := a.change(ctx, "delete role "+req.GetRole(),
		&logv1.Command{Body: &logv1.Command_DeleteRole{DeleteRole: &logv1.DeleteRole{Name: req.GetRole()}}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthRoleDeleteResponse{Header: header}, nil
}

// RoleGrantPermission adds a permission for keys to a role, or changes it.
func (a authServer) RoleGrantPermission(ctx context.Context, req *pb.AuthRoleGrantPermissionRequest) (*pb.AuthRoleGrantPermissionResponse, error) {
	if req.GetPerm() == nil {
		return nil, rpctypes.ErrGRPCPermissionNotGiven
	}
	permission, err := a.permission(ctx, req.GetPerm().GetKey(), req.GetPerm().GetRangeEnd())
	if err != nil {
		return nil, err
	}
	permission.Right = map[authpb.Permission_Type]logv1.Right{
		authpb.Permission_READ: logv1.Right_RIGHT_READ, authpb.Permission_WRITE: logv1.Right_RIGHT_WRITE,
		authpb.Permission_READWRITE: logv1.Right_RIGHT_READ_WRITE,
	}[req.GetPerm().GetPermType()]
	header, err := a.change(ctx, "grant a permission to role "+req.GetName()+": "+strings.ToLower(req.GetPerm().GetPermType().String())+" "+keysOf(permission), &logv1.Command{Body: &logv1.Command_GrantPermission{
		GrantPermission: &logv1.GrantPermission{Role: req.GetName(), Permission: permission},
	}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthRoleGrantPermissionResponse{Header: header}, nil
}

// RoleRevokePermission takes the permission for exactly this range from a role.
func (a authServer) RoleRevokePermission(ctx context.Context, req *pb.AuthRoleRevokePermissionRequest) (*pb.AuthRoleRevokePermissionResponse, error) {
	permission, err := a.permission(ctx, req.GetKey(), req.GetRangeEnd())
	if err != nil {
		return nil, err
	}
	header, err := a.change(ctx, "revoke a permission from role "+req.GetRole()+": "+keysOf(permission), &logv1.Command{Body: &logv1.Command_RevokePermission{
		RevokePermission: &logv1.RevokePermission{Role: req.GetRole(), Permission: permission},
	}})
	if err != nil {
		return nil, err
	}
	return &pb.AuthRoleRevokePermissionResponse{Header: header}, nil
}

// keysOf says for the audit log which keys a permission is for.
func keysOf(p *logv1.Permission) string {
	if len(p.GetRangeEnd()) == 0 {
		return "key " + string(p.GetKey())
	}
	return fmt.Sprintf("keys from %q to %q", p.GetKey(), p.GetRangeEnd())
}

// permission returns a permission for a range of keys, without a right.
func (a authServer) permission(ctx context.Context, key, rangeEnd []byte) (*logv1.Permission, error) {
	endless := len(rangeEnd) == 1 && rangeEnd[0] == 0
	if len(rangeEnd) > 0 && !endless && bytes.Compare(key, rangeEnd) >= 0 {
		return nil, rpctypes.ErrGRPCInvalidAuthMgmt
	}
	where, err := a.where(ctx)
	if err != nil {
		return nil, a.explain(ctx, err)
	}
	return &logv1.Permission{NamespaceId: where.ID, Thing: logv1.Thing_THING_KEY, Key: key, RangeEnd: rangeEnd}, nil
}

func (a authServer) change(ctx context.Context, what string, cmd *logv1.Command) (*pb.ResponseHeader, error) {
	return a.changed(ctx, a.config.Rights.Change(ctx, what, cmd))
}
