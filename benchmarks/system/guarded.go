package system

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// Guarded is a system with users. The load comes from one that has all of the roles.
type Guarded struct{ System }

const (
	manyRoles = 1000
	loadUser  = "load"
	loadRole  = "role0000"
	password  = "load"
)

// Name tells it from the system without users.
func (g Guarded) Name() string { return g.System.Name() + "-users" }

// Ready adds the users, and reads as one of them.
func (g Guarded) Ready(ctx context.Context, endpoint string) error {
	if err := g.System.Ready(ctx, endpoint); err == nil {
		admin, err := access{}.dialEtcd([]string{endpoint})
		if err != nil {
			return err
		}
		defer admin.Close()
		if err := enableUsers(admin, manyRoles); err != nil {
			return err
		}
	}
	return putReady(ctx, g, endpoint)
}

// Dial makes a client that logs in.
func (g Guarded) Dial(ctx context.Context, endpoints []string) (Client, error) {
	return access{user: loadUser, password: password}.dial(ctx, g.System, endpoints)
}

// enableUsers adds users and roles through etcd's API, which both systems have.
func enableUsers(admin etcdClient, roles int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c := admin.c
	for _, user := range []string{"root", loadUser} {
		if _, err := c.UserAdd(ctx, user, password); err != nil {
			return err
		}
	}
	if _, err := c.UserGrantRole(ctx, "root", "root"); err != nil {
		return err
	}
	var adding errgroup.Group
	adding.SetLimit(16)
	for i := range roles {
		adding.Go(func() error {
			role, key := fmt.Sprintf("role%04d", i), fmt.Sprintf("of-role%04d/", i)
			_, err := c.RoleAdd(ctx, role)
			if err == nil {
				_, err = c.RoleGrantPermission(ctx, role, key, clientv3.GetPrefixRangeEnd(key), clientv3.PermissionType(clientv3.PermReadWrite))
			}
			if err == nil {
				_, err = c.UserGrantRole(ctx, loadUser, role)
			}
			return err
		})
	}
	if err := adding.Wait(); err != nil {
		return err
	}
	if _, err := c.RoleGrantPermission(ctx, loadRole, "\x00", "\x00", clientv3.PermissionType(clientv3.PermReadWrite)); err != nil {
		return err
	}
	_, err := c.AuthEnable(ctx)
	return err
}
