package etcd

import (
	"context"
	"errors"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
)

// waitingCalls may wait for long.
var waitingCalls = []string{"/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"}

// holderCalls keep or release what a client holds, and pass a full budget. The locks of etcd's own clients are
// released by a delete.
var holderCalls = []string{
	pb.Lease_LeaseKeepAlive_FullMethodName, pb.Lease_LeaseRevoke_FullMethodName, pb.KV_DeleteRange_FullMethodName,
	"/v3lockpb.Lock/Unlock", "/v3electionpb.Election/Resign",
}

// The paths of the JSON gateway for those calls, and for what stays open.
var (
	gatewayHolders = []string{"/v3/lease/keepalive", "/v3/lease/revoke", "/v3/kv/lease/revoke", "/v3/kv/deleterange", "/v3/lock/unlock", "/v3/election/resign"}
	gatewayStreams = []string{"/v3/watch", "/v3/lock/lock", "/v3/election/campaign", "/v3/election/observe", "/v3/maintenance/snapshot"}
)

// MayHold reports whether a path is that of a renewal, a release, or the login that they need.
func MayHold(path string) bool {
	return slices.Contains(holderCalls, path) || slices.Contains(gatewayHolders, path) || path == pb.KV_Txn_FullMethodName ||
		path == pb.Auth_Authenticate_FullMethodName || path == "/v3/auth/authenticate"
}

// countCall counts a call in the account of ctx.
func (s *Server) countCall(ctx context.Context, method string, req any) error {
	message, _ := req.(proto.Message)
	account := budget.AccountOf(ctx)
	if method == pb.Auth_Authenticate_FullMethodName { // etcd's client logs in before each stream of renewals
		account.Visit()
	}
	err := account.Admit(proto.Size(message), func() string { return s.shareOf(ctx) }, slices.Contains(holderCalls, method) || resigns(req))
	if err == nil && slices.Contains(waitingCalls, method) {
		err = account.Stand()
	}
	return rejected(err)
}

// resigns reports whether a request is a transaction that only deletes a key, as clients end a term.
func resigns(req any) bool {
	txn, _ := req.(*pb.TxnRequest)
	return len(txn.GetSuccess()) == 1 && len(txn.GetFailure()) == 0 && txn.GetSuccess()[0].GetRequestDeleteRange() != nil
}

// countStream counts a stream in the account of ctx.
func (s *Server) countStream(ctx context.Context, method string) error {
	account := budget.AccountOf(ctx)
	switch method {
	case pb.Lease_LeaseKeepAlive_FullMethodName:
		budget.ConnOf(ctx).Renewing()
		return rejected(account.HolderStream())
	case pb.Maintenance_Snapshot_FullMethodName:
		account.Patient()
		return rejected(account.Stream(s.shareOf(ctx), budget.BackupBytes))
	}
	return rejected(account.Stream(s.shareOf(ctx), budget.TaskBytes)) // it has further goroutines
}

// rejected translates an error of the budget.
func rejected(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, budget.ErrCrowded):
		return errNotSent
	}
	return rpctypes.ErrGRPCRequestTooManyRequests
}

// shareOf names the caller's namespace for the budget.
func (s *Server) shareOf(ctx context.Context) string {
	return strconv.FormatUint(uint64(s.config.Rights.KnownMapping(ctx)), 10)
}
