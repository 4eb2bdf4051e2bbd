package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/internal/charge"
)

// kvServer is etcd's KV service.
type kvServer struct {
	*Server
	pb.UnsafeKVServer
}

var _ pb.KVServer = kvServer{}

// Range reads keys at one revision.
func (s kvServer) Range(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	out, _, err := s.readRange(ctx, req, false)
	return out, err
}

// readRange is Range. If encode is set, the keys may be in chunks instead of the response.
func (s *Server) readRange(ctx context.Context, req *pb.RangeRequest, encode bool) (_ *pb.RangeResponse, chunks [][]byte, err error) {
	if err := checkRange(req); err != nil {
		return nil, nil, err
	}
	read := rangeQuery(req)
	read.LimitBytes = s.config.RangeBytes
	where, answer, err := s.ask(ctx, req.GetSerializable(), &queryv1.Query{EncodeKeys: encode, Body: &queryv1.Query_Range{Range: read}})
	if err != nil {
		return nil, nil, err
	}
	if answer.GetRange().GetMore() && charge.Keys(answer) != read.GetLimit() {
		return nil, nil, status.Errorf(codes.ResourceExhausted,
			"the response exceeds %d MiB, the most that this node's memory limit allows: read the range in pages with a limit, or raise --memory-limit",
			read.GetLimitBytes()>>20)
	}
	out := rangeResponse(req, answer.GetRange())
	out.Header = s.header(where.Shard, answer.GetRevision())
	return out, answer.GetEncodedKeys(), nil
}

// Put writes a key.
func (s kvServer) Put(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	if err := checkPut(req); err != nil {
		return nil, err
	}
	where, result, err := s.propose(ctx, req, &logv1.Command{Body: &logv1.Command_Put{Put: putCommand(req)}})
	if err != nil {
		return nil, err
	}
	return &pb.PutResponse{
		Header: s.header(where.Shard, result.GetRevision()),
		PrevKv: keyValue(result.GetPut().GetPrevious()),
	}, nil
}

// DeleteRange deletes keys.
func (s kvServer) DeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := checkDelete(req); err != nil {
		return nil, err
	}
	where, result, err := s.propose(ctx, req, &logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: deleteCommand(req)}})
	if err != nil {
		return nil, err
	}
	out := deleteResponse(result.GetDeleteRange())
	out.Header = s.header(where.Shard, result.GetRevision())
	return out, nil
}

// Txn evaluates its compares and runs one of two lists of operations. A transaction that
// only reads is not replicated.
func (s kvServer) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := checkTxn(req, s.config.Tuning.MaxTxnOps); err != nil {
		return nil, err
	}
	if reads, local := onlyReads(req); reads {
		where, answer, err := s.ask(ctx, local, &queryv1.Query{Body: &queryv1.Query_ReadTxn{ReadTxn: txnCommand(req)}})
		if err != nil {
			return nil, err
		}
		out := txnResponse(req, answer.GetReadTxn(), answer.GetRevision())
		out.Header = s.header(where.Shard, answer.GetRevision())
		return out, nil
	}
	where, result, err := s.propose(ctx, req, &logv1.Command{Body: &logv1.Command_Txn{Txn: txnCommand(req)}})
	if err != nil {
		return nil, err
	}
	out := txnResponse(req, result.GetTxn(), result.GetRevision())
	out.Header = s.header(where.Shard, result.GetRevision())
	return out, nil
}

// sweepPause is the time between two checks whether a physical compaction has finished.
const sweepPause = 20 * time.Millisecond

// Compact discards the history before a revision. With the physical flag, it also waits until the
// history is removed from this node.
func (s kvServer) Compact(ctx context.Context, req *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	where, result, err := s.propose(ctx, req, &logv1.Command{Body: &logv1.Command_Compact{
		Compact: &logv1.Compact{Revision: req.GetRevision()},
	}})
	if err != nil {
		return nil, err
	}
	for req.GetPhysical() {
		_, head, err := s.ask(ctx, false, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
		if err != nil {
			return nil, err
		}
		if !head.GetGetHead().GetCompacting() {
			break
		}
		if !pause.For(ctx, sweepPause) {
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
	return &pb.CompactionResponse{Header: s.header(where.Shard, result.GetRevision())}, nil
}

// minWriteTimeout is the time that a write must have left. If this node's clock is faster than the
// client's, a timeout expires here first, and etcd's Go client then repeats the write with the remainder.
// The value covers NTP's largest rate correction, 500 ppm, for a timeout of 6 s.
const minWriteTimeout = 3 * time.Millisecond

// propose proposes a command. Errors are etcd's.
func (s *Server) propose(ctx context.Context, req proto.Message, cmd *logv1.Command) (api.Namespace, *logv1.Result, error) {
	if proto.Size(req) > s.config.Tuning.MaxRequestBytes {
		return api.Namespace{}, nil, rpctypes.ErrGRPCRequestTooLarge
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < minWriteTimeout {
		<-ctx.Done()
		return api.Namespace{}, nil, s.explain(ctx, ctx.Err())
	}
	where, err := s.where(ctx)
	if err != nil {
		return where, nil, s.explain(ctx, err)
	}
	cmd.NamespaceId = where.ID
	result, err := charge.Propose(ctx, s.cluster.Propose, where.Shard, cmd)
	return where, result, s.decided(ctx, result, err)
}

// ask runs a query. Errors are etcd's.
func (s *Server) ask(ctx context.Context, serializable bool, q *queryv1.Query) (api.Namespace, *queryv1.Answer, error) {
	where, err := s.where(ctx)
	if err != nil {
		return where, nil, s.explain(ctx, err)
	}
	q.NamespaceId = where.ID
	answer, err := charge.Query(ctx, s.cluster.Query, where.Shard, api.ReadOptions{Serializable: serializable}, q)
	return where, answer, s.answered(ctx, answer, err)
}
