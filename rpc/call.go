package rpc

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/internal/edge"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
	"github.com/conclavehq/conclave/rpc/internal/presence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/rpc/internal/watch"
)

// linearizable is the default for reads.
var linearizable = api.ReadOptions{}

// local reads the state of this node without asking the leader.
var local = api.ReadOptions{Serializable: true}

// core is shared by all handlers.
type core struct {
	cluster Cluster
	rights  *auth.Guard
	edge    *edge.Edge
	leaders *leaders.Leaders
	// clusterID does not change while the node runs.
	clusterID uint64
	now       func() time.Time

	encodings   watch.Encodings
	snapshots   snapshots
	presence    *presence.Reporter
	attachments attachments
}

// whileLed returns a context that is also done once a shard has had no leader for long,
// or the caller's login with an ID token has expired.
// The caller must call done.
func (s *core) whileLed(ctx context.Context, shard uint64) (_ context.Context, done func()) {
	ctx, led := edge.EndedWith(ctx, s.leaders.Lost(shard), apierror.ErrLeaderless)
	ctx, loggedIn := s.rights.WhileLoggedIn(ctx, apierror.ErrLoginExpired)
	return ctx, func() {
		loggedIn()
		led()
	}
}

// whileWatched is whileLed for a watch, which a slow node also ends.
func (s *core) whileWatched(ctx context.Context, shard uint64) (_ context.Context, done func()) {
	ctx, led := s.whileLed(ctx, shard)
	ctx, fast := s.edge.UntilSlow(ctx)
	return ctx, func() {
		fast()
		led()
	}
}

// mutation has the fields that all mutating requests share.
type mutation interface {
	GetNamespace() string
	GetRequestId() *conclavev1.RequestId
}

// validated checks a mutating request.
func validated(req mutation, look func(c *check)) error {
	var c check
	c.namespace(req.GetNamespace())
	c.requestID("request_id", req.GetRequestId())
	look(&c)
	return c.done()
}

// asked checks a read request.
func asked(req interface{ GetNamespace() string }, look func(c *check)) error {
	var c check
	c.namespace(req.GetNamespace())
	look(&c)
	return c.done()
}

// propose proposes a command in the request's namespace. It returns an error if the
// command is refused.
func (s *core) propose(ctx context.Context, req mutation, cmd *logv1.Command) (*logv1.Result, api.Namespace, error) {
	where, err := s.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return nil, where, apierror.Unanswered(ctx, err)
	}
	cmd.NamespaceId = where.ID
	cmd.RequestId = translate.RequestID(req.GetRequestId())
	result, err := s.cluster.Propose(ctx, where.Shard, cmd)
	result, err = apierror.Decided(ctx, result, err)
	s.nameLeader(ctx, where.Shard)
	return result, where, err
}

// leaderHeader has the client URLs of the leader in the response to a write, if that is another node.
const leaderHeader = "Conclave-Leader"

func (s *core) nameLeader(ctx context.Context, shard uint64) {
	if call, unary := connect.CallInfoForHandlerContext(ctx); unary && call.Spec().StreamType == connect.StreamTypeUnary {
		if urls := s.cluster.LeaderURLs(shard); len(urls) > 0 {
			call.ResponseHeader().Set(leaderHeader, strings.Join(urls, ","))
		}
	}
}

// query queries the request's namespace. It returns an error if the query is refused.
func (s *core) query(ctx context.Context, namespace string, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	where, err := s.cluster.Namespace(ctx, namespace)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return s.ask(ctx, where, read, q)
}

// ask is query for a namespace that has been resolved.
func (s *core) ask(ctx context.Context, where api.Namespace, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	q.NamespaceId = where.ID
	answer, err := s.cluster.Query(ctx, where.Shard, read, q)
	return apierror.Answered(ctx, answer, err)
}
