package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// errDraining is the cause of contexts that Drain canceled.
var errDraining = errors.New("etcd: draining")

// errNotSent rejects a call before it has any effect. Only with this text does etcd's Go client retry a
// mutation at its next endpoint.
var errNotSent = status.Error(codes.Unavailable, "there is no connection available")

// errRootNotFound stands for two errors of etcd's, which AuthEnable tells apart.
var errRootNotFound = rpctypes.ErrGRPCRootUserNotExist

// refusals are etcd's errors for refused commands. Clients match their texts.
var refusals = map[logv1.Reason]error{
	logv1.Reason_REASON_COMPACTED:           rpctypes.ErrGRPCCompacted,
	logv1.Reason_REASON_FUTURE_REVISION:     rpctypes.ErrGRPCFutureRev,
	logv1.Reason_REASON_KEY_NOT_FOUND:       rpctypes.ErrGRPCKeyNotFound,
	logv1.Reason_REASON_DUPLICATE_KEY:       rpctypes.ErrGRPCDuplicateKey,
	logv1.Reason_REASON_TOO_MANY_OPERATIONS: rpctypes.ErrGRPCTooManyOps,
	logv1.Reason_REASON_LEASE_NOT_FOUND:     rpctypes.ErrGRPCLeaseNotFound,
	logv1.Reason_REASON_LEASE_EXISTS:        rpctypes.ErrGRPCLeaseExist,
	// The answer is too large. etcd has no such limit, and no error for it.
	logv1.Reason_REASON_TOO_MANY:               rpctypes.ErrGRPCRequestTooLarge,
	logv1.Reason_REASON_NODE_NOT_FOUND:         rpctypes.ErrGRPCMemberNotFound,
	logv1.Reason_REASON_PERMISSION_DENIED:      rpctypes.ErrGRPCPermissionDenied,
	logv1.Reason_REASON_NOT_OWNER:              rpctypes.ErrGRPCPermissionDenied,
	logv1.Reason_REASON_NOT_LOGGED_IN:          rpctypes.ErrGRPCUserEmpty,
	logv1.Reason_REASON_INVALID_TOKEN:          rpctypes.ErrGRPCInvalidAuthToken,
	logv1.Reason_REASON_LOGIN_FAILED:           rpctypes.ErrGRPCAuthFailed,
	logv1.Reason_REASON_AUTH_DISABLED:          rpctypes.ErrGRPCAuthNotEnabled,
	logv1.Reason_REASON_STALE_RIGHTS:           rpctypes.ErrGRPCTimeout,
	logv1.Reason_REASON_USER_NOT_FOUND:         rpctypes.ErrGRPCUserNotFound,
	logv1.Reason_REASON_USER_EXISTS:            rpctypes.ErrGRPCUserAlreadyExist,
	logv1.Reason_REASON_ROLE_NOT_FOUND:         rpctypes.ErrGRPCRoleNotFound,
	logv1.Reason_REASON_ROLE_EXISTS:            rpctypes.ErrGRPCRoleAlreadyExist,
	logv1.Reason_REASON_ROLE_NOT_GRANTED:       rpctypes.ErrGRPCRoleNotGranted,
	logv1.Reason_REASON_PERMISSION_NOT_GRANTED: rpctypes.ErrGRPCPermissionNotGranted,
	logv1.Reason_REASON_ROOT_NEEDED:            rpctypes.ErrGRPCInvalidAuthMgmt,
	logv1.Reason_REASON_ROOT_NOT_FOUND:         errRootNotFound,
	logv1.Reason_REASON_NAMESPACE_NOT_FOUND:    status.Error(codes.FailedPrecondition, "conclave: the namespace for etcd clients does not exist; create it, or start the server with another --etcd-namespace"),
}

// uncoded removes the code of an error, as etcd does for locks and elections: clients
// know these errors by their texts. Only Unavailable, which makes clients try another
// node, is kept.
func uncoded(err *error) {
	if status.Code(*err) == codes.Unavailable {
		return
	}
	if known, ok := errors.AsType[rpctypes.EtcdError](rpctypes.Error(*err)); ok {
		*err = status.Error(codes.Unknown, known.Error())
	}
}

// refused returns etcd's error for a refusal.
func refused(refusal *logv1.Refusal) error {
	if err, known := refusals[refusal.GetReason()]; known {
		return err
	}
	code := codes.Internal
	switch refusal.GetReason() {
	case logv1.Reason_REASON_INVALID_ARGUMENT:
		code = codes.InvalidArgument
	case logv1.Reason_REASON_UNKNOWN_COMMAND: // to some node; the sentence says which
		code = codes.FailedPrecondition
	}
	return status.Error(code, "conclave: "+apierror.Reword(refusal.GetDetail()))
}

// answered returns the error of a query, including a refusal.
func (s *Server) answered(ctx context.Context, answer *queryv1.Answer, err error) error {
	switch {
	case err != nil:
		return s.explain(ctx, err)
	case answer.GetRefusal() != nil:
		return refused(answer.GetRefusal())
	}
	return nil
}

// decided returns the error of a proposed command, including a refusal.
func (s *Server) decided(ctx context.Context, result *logv1.Result, err error) error {
	switch {
	case err != nil:
		return s.explain(ctx, err)
	case result.GetRefusal() != nil:
		return refused(result.GetRefusal())
	}
	return nil
}

// explain translates an error to etcd's. The text of an unknown error is only logged.
func (s *Server) explain(ctx context.Context, err error) error {
	var known *api.RefusedError
	if errors.As(err, &known) {
		return refused(known.Refusal)
	}
	if _, told := status.FromError(err); told {
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		if _, told := status.FromError(cause); told {
			return cause // why a stream was ended
		}
	}
	switch {
	case errors.Is(context.Cause(ctx), errDraining), errors.Is(err, api.ErrStopped), errors.Is(err, feed.ErrClosed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, feed.ErrNamespaceDropped):
		return refusals[logv1.Reason_REASON_NAMESPACE_NOT_FOUND]
	case errors.Is(ctx.Err(), context.Canceled):
		return status.Error(codes.Canceled, context.Canceled.Error())
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, context.DeadlineExceeded.Error())
	case errors.Is(err, api.ErrNoLeader):
		return rpctypes.ErrGRPCNoLeader
	case errors.Is(err, api.ErrOutcomeUnknown):
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	case errors.Is(err, api.ErrUnavailable):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, api.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	case errors.Is(err, api.ErrNoSpace):
		// Clients match the exact text, also at the memory limit. The endpoint status has the cause.
		return rpctypes.ErrGRPCNoSpace
	case errors.Is(err, api.ErrTooLarge):
		return rpctypes.ErrGRPCRequestTooLarge
	}
	s.config.Log.Error().Err(err).Msg("an etcd API call failed with an unexpected error")
	return status.Error(codes.Internal, "conclave: internal server error; see the server's log")
}
