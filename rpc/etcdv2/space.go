package etcdv2

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/internal/charge"
)

// linearizable is how everything is read that an answer rests on, unless the
// caller asks for this node's state.
var linearizable = api.ReadOptions{}

// local reads what this node has applied.
var local = api.ReadOptions{Serializable: true}

// space is the namespace as one request works with it. One goroutine uses it,
// but for retire.
type space struct {
	cluster Cluster
	where   api.Namespace
	// rangeBytes is Config.RangeBytes.
	rangeBytes int64
	// index is the log index of what the request has done so far; it reads its
	// own writes.
	index uint64
	// leases are those that it has looked up; nil for one that is not there.
	leases map[int64]*queryv1.LeaseInfo
}

// where finds the caller's namespace: the one that its user is mapped to, or else the node's.
func (s *Server) where(ctx context.Context) (api.Namespace, error) {
	if where, mapped, err := s.config.Rights.EtcdNamespace(ctx); mapped {
		return where, err
	}
	return s.config.Cluster.Namespace(ctx, s.config.Namespace)
}

// space returns the caller's namespace for one request.
func (s *Server) space(ctx context.Context) (*space, error) {
	where, err := s.where(ctx)
	if err != nil {
		return nil, err
	}
	return &space{cluster: s.config.Cluster, where: where, rangeBytes: s.config.RangeBytes, leases: make(map[int64]*queryv1.LeaseInfo)}, nil
}

// seen reads this node's state once it has what the request has done.
func (s *space) seen() api.ReadOptions {
	return api.ReadOptions{Serializable: true, MinIndex: s.index}
}

// propose has a command applied. A refusal is an error.
func (s *space) propose(ctx context.Context, cmd *logv1.Command) (*logv1.Result, error) {
	cmd.NamespaceId = s.where.ID
	result, err := charge.Propose(ctx, s.cluster.Propose, s.where.Shard, cmd)
	if err == nil && result.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: result.GetRefusal()}
	}
	return result, err
}

// ask asks a question. A refusal is an error.
func (s *space) ask(ctx context.Context, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	q.NamespaceId = s.where.ID
	answer, err := charge.Query(ctx, s.cluster.Query, s.where.Shard, read, q)
	if err == nil && answer.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: answer.GetRefusal()}
	}
	return answer, err
}

// read reads several ranges at one moment, which it returns, too.
func (s *space) read(ctx context.Context, how api.ReadOptions, ranges []*logv1.Range) ([][]*logv1.KeyValue, int64, error) {
	txn := &logv1.Txn{}
	for _, r := range ranges {
		txn.Success = append(txn.Success, &logv1.TxnOp{Op: &logv1.TxnOp_Range{Range: r}})
	}
	answer, err := s.ask(ctx, how, &queryv1.Query{Body: &queryv1.Query_ReadTxn{ReadTxn: txn}})
	if err != nil {
		return nil, 0, err
	}
	var found [][]*logv1.KeyValue
	for _, result := range answer.GetReadTxn().GetResults() {
		found = append(found, result.GetRange().GetKvs())
	}
	return found, answer.GetRevision(), nil
}

// one reads a key.
func one(key string) *logv1.Range { return &logv1.Range{Key: []byte(key)} }

// first reads the first keys in a range, without their values.
func first(limit int64, from, end string) *logv1.Range {
	return &logv1.Range{Key: []byte(from), RangeEnd: []byte(end), Limit: limit, KeysOnly: true, Uncounted: true}
}
