package rpc

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc/internal/charge"
)

// charged charges single reads and writes to the account of their call.
type charged struct{ Cluster }

// Query implements Cluster.
func (c charged) Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	return charge.Query(ctx, c.Cluster.Query, shard, read, q)
}

// Propose implements Cluster.
func (c charged) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	return charge.Propose(ctx, c.Cluster.Propose, shard, cmd)
}

// holderCalls keep or release what a session holds. They pass a full budget, because other clients could
// otherwise cost the holder its session, or block the release that they wait for.
var holderCalls = []string{
	procedures.RenewLease.Path, procedures.RevokeLease.Path, procedures.ReleaseMutex.Path, procedures.ReleaseLocks.Path,
	procedures.Resign.Path, procedures.ExtendClaim.Path, procedures.AckJob.Path, procedures.NackJob.Path, procedures.BuryJob.Path,
	procedures.LeaveGroup.Path, procedures.YieldPartitions.Path, procedures.UpdateInstance.Path, procedures.DeregisterInstance.Path,
	procedures.CancelAcquire.Path, procedures.CancelLocks.Path, procedures.CancelCampaign.Path, procedures.CancelClaim.Path,
	procedures.CancelAwait.Path, procedures.CancelBarrier.Path, procedures.CancelRate.Path, procedures.CancelRequest.Path,
	procedures.ExtendTimeLimit.Path, procedures.AbandonLease.Path,
}

// holds reports whether a call is one of holderCalls, or a transaction like them.
func holds(path string, request proto.Message) bool {
	return slices.Contains(holderCalls, path) || isHolderTxn(request)
}

// isHolderTxn reports whether a request is a transaction that ends a claim, a hold or a term in any branch.
func isHolderTxn(request proto.Message) bool {
	txn, _ := request.(*conclavev1.TxnRequest)
	ends := func(op *conclavev1.TxnOp) bool {
		return op.GetAckJob() != nil || op.GetNackJob() != nil || op.GetReleaseLocks() != nil || op.GetResign() != nil || isHolderTxn(op.GetTxn())
	}
	return slices.ContainsFunc(txn.GetSuccess(), ends) || slices.ContainsFunc(txn.GetFailure(), ends)
}

// holderPaths may carry such calls, a presence stream or the login that they need. The probes are among them,
// because a supervisor would otherwise end a full node, and its clients would fill the next.
var holderPaths = []string{
	procedures.Txn.Path, conclavev1connect.PipelineServicePipelineProcedure, conclavev1connect.LeaseServiceWatchLeaseProcedure,
	procedures.Login.Path, "/livez", "/readyz", "/health", "/metrics",
}

// mayHold reports whether the requests for a path pass a full budget until they are decoded.
func (s *Server) mayHold(path string) bool {
	return slices.Contains(holderCalls, path) || slices.Contains(holderPaths, path) || s.config.AlsoHolds != nil && s.config.AlsoHolds(path)
}
