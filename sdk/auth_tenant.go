package conclave

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// AddEtcdUser is AddUser for a user who gets a namespace through etcd's API, instead of the node's
// --etcd-namespace. Authentication must be enabled. It fails with ErrNotUpgraded, and leaves no
// user, if a node is too old for that.
func (c *Client) AddEtcdUser(ctx context.Context, name, password, namespace string, roles ...string) error {
	req := &conclavev1.AddUserRequest{Name: name, Password: password, Roles: roles, EtcdNamespace: namespace}
	if _, err := call(ctx, c, repeats, procedures.AddUser, req); err != nil || namespace == "" {
		return withOp(err, "add user %q", name)
	}
	// An old node ignores the namespace, and its user would share the default one.
	users, err := c.Users(ctx)
	if err != nil {
		return fmt.Errorf("user %q was added, but its etcd namespace is unconfirmed: %w", name, err)
	}
	if !slices.ContainsFunc(users, func(u UserInfo) bool { return u.Name == name && u.EtcdNamespace == "" }) {
		return nil
	}
	if err := c.DeleteUser(ctx, name); err != nil {
		return fmt.Errorf("an old node added user %q without the etcd namespace; delete the user: %w", name, err)
	}
	return withOp(&Error{Reason: reasonNotUpgraded, Message: "the node's version does not support a namespace per etcd user"}, "add user %q", name)
}

// SetEtcdNamespace sets the namespace that a user gets through etcd's API, and ends the user's
// streams there. An empty namespace means the node's --etcd-namespace.
func (c *Client) SetEtcdNamespace(ctx context.Context, user, namespace string) error {
	_, err := call(ctx, c, repeats, procedures.SetEtcdNamespace, &conclavev1.SetEtcdNamespaceRequest{User: user, EtcdNamespace: namespace})
	return withOp(err, "set the etcd namespace of %q", user)
}
