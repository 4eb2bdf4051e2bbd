package conclave

import (
	"context"
	"errors"
	"net/http"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// oldUsers is the AuthService of a node that ignores etcd namespaces.
type oldUsers struct {
	conclavev1connect.UnimplementedAuthServiceHandler
	users []*conclavev1.User
}

func (o *oldUsers) AddUser(_ context.Context, req *conclavev1.AddUserRequest) (*conclavev1.AddUserResponse, error) {
	o.users = append(o.users, &conclavev1.User{Name: req.GetName()})
	return &conclavev1.AddUserResponse{}, nil
}

func (o *oldUsers) ListUsers(context.Context, *conclavev1.ListUsersRequest) (*conclavev1.ListUsersResponse, error) {
	return &conclavev1.ListUsersResponse{Users: o.users}, nil
}

func (o *oldUsers) DeleteUser(context.Context, *conclavev1.DeleteUserRequest) (*conclavev1.DeleteUserResponse, error) {
	o.users = nil
	return &conclavev1.DeleteUserResponse{}, nil
}

func TestAddEtcdUserOnAnOldNode(t *testing.T) {
	old, mux := new(oldUsers), http.NewServeMux()
	mux.Handle(conclavev1connect.NewAuthServiceHandler(old))
	c := dial(t, []string{"http://old"}, network{"old": mux}.everywhere())
	if err := c.AddEtcdUser(t.Context(), "blue", "", "blue"); !errors.Is(err, ErrNotUpgraded) {
		t.Errorf("got %v, want ErrNotUpgraded", err)
	}
	if users, err := c.Users(t.Context()); err != nil || len(users) != 0 {
		t.Errorf("the users afterwards: %v, %v", users, err)
	}
}
