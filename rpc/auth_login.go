package rpc

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/security/oidc"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

func (h authHandler) Login(ctx context.Context, req *conclavev1.LoginRequest) (*conclavev1.LoginResponse, error) {
	var c check
	if c.utf8("id_token", req.GetIdToken()); req.GetIdToken() == "" {
		c.name("name", req.GetName())
		c.utf8("password", req.GetPassword())
	} else if req.GetName() != "" || req.GetPassword() != "" {
		c.invalid("id_token", "cannot be combined with a name or password")
	}
	if err := c.done(); err != nil {
		return nil, err
	}
	ctx, done := edge.EndedWith(ctx, h.leaders.Lost(systemShard), apierror.ErrLeaderless) // it needs the latest users
	defer done()
	token, expires, err := h.logIn(ctx, req)
	if errors.Is(err, oidc.ErrUnavailable) {
		f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_UNSPECIFIED, "%s", err)
		f.Code = connect.CodeUnavailable // clients try another node
		return nil, f
	}
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	ttl := h.rights.TokenLifetime(expires).Truncate(time.Millisecond)
	return &conclavev1.LoginResponse{Token: token, Expires: timestamppb.New(expires), Ttl: durationpb.New(ttl)}, nil
}

func (h authHandler) logIn(ctx context.Context, req *conclavev1.LoginRequest) (token string, expires time.Time, err error) {
	if req.GetIdToken() != "" {
		return h.rights.LoginWithIDToken(ctx, req.GetIdToken())
	}
	return h.rights.Login(ctx, req.GetName(), req.GetPassword())
}
