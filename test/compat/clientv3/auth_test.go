package clientv3

import (
	"context"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func clientContext(t *testing.T) (context.Context, context.CancelFunc) {
	t.Helper()
	return context.WithCancel(t.Context())
}

// Without users, a client with a password does without. What users may do is compared by
// etcdctl's transcripts.
func testAuth(t *testing.T, s site) {
	c, ctx := s.client(t), testkit.Within(t, rig.Patience)
	status, err := c.AuthStatus(ctx)
	if err != nil || status.Enabled {
		t.Errorf("status: %v, %v", status, err)
	}
	_, err = c.Authenticate(ctx, "root", "secret")
	refused(t, "authenticate", err, rpctypes.ErrAuthNotEnabled)
	// A client that was given a password does without.
	named, err := clientv3.New(clientv3.Config{Endpoints: []string{s.endpoint}, Username: "root", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := named.Get(ctx, key(t, "k")); err != nil {
		t.Errorf("with a password: %v", err)
	}
	_ = named.Close()
	users, err := c.UserList(ctx)
	if err != nil || len(users.Users) != 0 {
		t.Errorf("users: %v, %v", users, err)
	}
	roles, err := c.RoleList(ctx)
	if err != nil || len(roles.Roles) != 0 {
		t.Errorf("roles: %v, %v", roles, err)
	}
}
