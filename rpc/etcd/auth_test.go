package etcd_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/etcd"
)

// Without users, authentication is off: its status says so, and there is nobody to list.
func TestAuthOff(t *testing.T) {
	s := newSite(t)
	for port, conn := range s.ports() {
		auth := pb.NewAuthClient(conn)
		state, err := auth.AuthStatus(within(t), &pb.AuthStatusRequest{})
		if err != nil || state.GetEnabled() || state.GetAuthRevision() != 1 {
			t.Errorf("%s: status %v %v", port, state, err)
		}
		checkHeader(t, port, state.GetHeader())
		disabled, err := auth.AuthDisable(within(t), &pb.AuthDisableRequest{})
		if err != nil {
			t.Errorf("%s: disable: %v", port, err)
		}
		checkHeader(t, port, disabled.GetHeader())
		users, err := auth.UserList(within(t), &pb.AuthUserListRequest{})
		if err != nil || len(users.GetUsers()) != 0 {
			t.Errorf("%s: users %v, %v", port, users, err)
		}
		_, err = auth.Authenticate(within(t), &pb.AuthenticateRequest{Name: "root", Password: "x"})
		wantError(t, port+": Authenticate", rpctypes.ErrGRPCAuthNotEnabled, err)
	}
}

// guardedPort serves etcd's API of a site whose rights count, and returns a connection to it.
func guardedPort(t *testing.T, s *site) *grpc.ClientConn {
	t.Helper()
	guard := auth.NewGuard(s.Cluster, auth.Config{TokenTTL: time.Hour, Log: zerolog.Nop()})
	api, err := etcd.New(etcd.Config{Cluster: guard, Rights: guard})
	if err != nil {
		t.Fatal(err)
	}
	port := testport.Listen(t)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = api.Serve(port, secure.Gate{}, rpc.HTTPServer(nil))
	}()
	conn, err := grpc.NewClient(port.Addr().(*net.TCPAddr).String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		api.Close()
		_ = port.Close()
		<-served
	})
	return conn
}

// Names that the store cannot tell apart, or that are endless, are none.
func TestAuthNames(t *testing.T) {
	auth := pb.NewAuthClient(guardedPort(t, newSite(t)))
	ctx := within(t)
	for _, name := range []string{"root\x00x", "a\nb", strings.Repeat("x", 257)} {
		_, user := auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name})
		_, role := auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name})
		_, login := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: name})
		for call, err := range map[string]error{"UserAdd": user, "RoleAdd": role, "Authenticate": login} {
			if status.Code(err) != codes.InvalidArgument {
				t.Errorf("%s %.10q: %v", call, name, err)
			}
		}
	}
}

// Users, roles and permissions are etcd's, with its errors.
func TestAuth(t *testing.T) {
	s := newSite(t)
	conn := guardedPort(t, s)
	auth, kv, watch := pb.NewAuthClient(conn), pb.NewKVClient(conn), pb.NewWatchClient(conn)
	ctx := within(t)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	wantError(t, "enable without root", rpctypes.ErrGRPCRootUserNotExist, err)
	must(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "r"}))
	_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "r"})
	wantError(t, "add root again", rpctypes.ErrGRPCUserAlreadyExist, err)
	_, err = auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	wantError(t, "enable without its role", rpctypes.ErrGRPCRootRoleNotExist, err)
	must(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}))
	must(auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "billing"}))
	grant := func(key, end string, kind authpb.Permission_Type) {
		t.Helper()
		must(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "billing", Perm: &authpb.Permission{
			PermType: kind, Key: []byte(key), RangeEnd: []byte(end),
		}}))
	}
	grant("b/", "b0", authpb.Permission_READWRITE)
	grant("b0", "b9", authpb.Permission_READ)
	must(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "worker", Password: "w"}))
	must(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "worker", Role: "billing"}))
	must(auth.AuthEnable(ctx, &pb.AuthEnableRequest{}))

	login := func(name, password string) *pb.AuthenticateResponse {
		t.Helper()
		res, err := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
		must(res, err)
		return res
	}
	_, err = auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "worker", Password: "wrong"})
	wantError(t, "a wrong password", rpctypes.ErrGRPCAuthFailed, err)
	root := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login("root", "r").GetToken())
	worker := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login("worker", "w").GetToken())
	forged := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, "root.1")

	put := func(key string) *pb.PutRequest { return &pb.PutRequest{Key: []byte(key), Value: []byte("v")} }
	_, err = kv.Put(ctx, put("b/a"))
	wantError(t, "nobody", rpctypes.ErrGRPCUserEmpty, err)
	_, err = kv.Put(forged, put("b/a"))
	wantError(t, "a forged token", rpctypes.ErrGRPCInvalidAuthToken, err)
	must(kv.Put(worker, put("b/a")))
	_, err = kv.Put(worker, put("b1"))
	wantError(t, "a key that may only be read", rpctypes.ErrGRPCPermissionDenied, err)
	must(kv.Range(worker, &pb.RangeRequest{Key: []byte("b/"), RangeEnd: []byte("b9")})) // both permissions together
	_, err = kv.Range(worker, &pb.RangeRequest{Key: []byte("b/"), RangeEnd: []byte("c")})
	wantError(t, "a range beyond them", rpctypes.ErrGRPCPermissionDenied, err)
	_, err = auth.UserList(worker, &pb.AuthUserListRequest{})
	wantError(t, "the list of users", rpctypes.ErrGRPCPermissionDenied, err)
	must(auth.UserGet(worker, &pb.AuthUserGetRequest{Name: "worker"}))
	role, err := auth.RoleGet(worker, &pb.AuthRoleGetRequest{Role: "billing"})
	if err != nil || len(role.GetPerm()) != 2 || string(role.GetPerm()[0].GetRangeEnd()) != "b0" || role.GetPerm()[1].GetPermType() != authpb.Permission_READ {
		t.Errorf("the own role: %v, %v", role, err)
	}

	// A lease is open to who may write all of its keys.
	lease := pb.NewLeaseClient(conn)
	_, err = lease.LeaseGrant(root, &pb.LeaseGrantRequest{ID: 7, TTL: 60})
	must(nil, err)
	must(kv.Put(root, &pb.PutRequest{Key: []byte("open"), Lease: 7}))
	_, err = lease.LeaseRevoke(worker, &pb.LeaseRevokeRequest{ID: 7})
	wantError(t, "revoke a lease with another's key", rpctypes.ErrGRPCPermissionDenied, err)
	must(kv.Put(root, &pb.PutRequest{Key: []byte("open")}))
	must(kv.Put(root, &pb.PutRequest{Key: []byte("b/leased"), Lease: 7}))
	must(lease.LeaseRevoke(worker, &pb.LeaseRevokeRequest{ID: 7}))

	stream, err := watch.Watch(worker)
	must(stream, err)
	follow := func(key string) *pb.WatchResponse {
		t.Helper()
		must(nil, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}))
		res, err := stream.Recv()
		must(res, err)
		return res
	}
	if res := follow("a"); !res.GetCanceled() || res.GetCancelReason() != rpctypes.ErrGRPCPermissionDenied.Error() {
		t.Errorf("a watch of a key that may not be read: %v", res)
	}
	if res := follow("b/a"); res.GetCanceled() {
		t.Errorf("a watch: %v", res)
	}
	must(kv.Put(root, put("b/a")))
	if res, err := stream.Recv(); err != nil || len(res.GetEvents()) != 1 {
		t.Errorf("the change: %v, %v", res, err)
	}

	// Promise A2: what is taken away is gone for the next answer and the next event.
	must(auth.RoleRevokePermission(root, &pb.AuthRoleRevokePermissionRequest{Role: "billing", Key: []byte("b/"), RangeEnd: []byte("b0")}))
	_, err = kv.Range(worker, &pb.RangeRequest{Key: []byte("b/a")})
	wantError(t, "after the permission was revoked", rpctypes.ErrGRPCPermissionDenied, err)
	must(kv.Put(root, put("b/a")))
	if res, err := stream.Recv(); err == nil && len(res.GetEvents()) > 0 {
		t.Errorf("the watch goes on: %v", res)
	}
	_, err = auth.UserDelete(root, &pb.AuthUserDeleteRequest{Name: "root"})
	wantError(t, "delete root", rpctypes.ErrGRPCInvalidAuthMgmt, err)
	must(auth.AuthDisable(root, &pb.AuthDisableRequest{}))
	must(kv.Put(ctx, put("b/a")))
}
