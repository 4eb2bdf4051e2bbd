// Package pipeline carries calls of the API's services over one stream of
// Connect, or over a connection taken over from HTTP/1.1. Calls that arrive together
// are proposed or queried together, and answered as they are ready.
//
// The calls are in its Config: the package knows their halves, not their meaning.
package pipeline

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// Config configures a Server. All fields are required.
type Config struct {
	Cluster Cluster
	// Await waits until the position in a wait queue that a command got is granted. The log entry with
	// that result created it.
	Await func(ctx context.Context, where api.Namespace, cmd *logv1.Command, ticket int64, result *logv1.Result) (*queryv1.TicketEvent, error)
	// ReadHint returns the leader's client URLs if this node has no replica of a shard. It may be nil.
	ReadHint func(shard uint64) []string
	// Procedures are the calls that can be made.
	Procedures []*Procedure
	// Edge counts the calls and explains their errors.
	Edge *edge.Edge
	// Budget bounds the calls and responses of all streams.
	Budget *budget.Node
	// MaxReadBytes bounds a message on a connection taken over from HTTP/1.1.
	MaxReadBytes int
}

// Cluster carries out the calls.
type Cluster interface {
	// Namespace finds a namespace.
	Namespace(ctx context.Context, name string) (api.Namespace, error)
	// ProposeAll proposes commands and calls decided with their outcomes as they are
	// known. It returns once all are.
	ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome))
	// Query runs a query, and QueryAll several together.
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
	QueryAll(ctx context.Context, shard uint64, read api.ReadOptions, queries []*queryv1.Query,
		answered func(i int, answer *queryv1.Answer)) error
	// Current reports whether linearizable reads need not wait.
	Current() bool
	// LeaderURLs returns the client URLs of a shard's leader, if that is another node.
	LeaderURLs(shard uint64) []string
}

// Server serves pipelines. It is safe for concurrent use.
type Server struct {
	Config
	procedures table
	numbers    map[string]conclavev1.Procedure // by path
	upgrades   upgrades
	workers    workers
}

// New returns a server.
func New(config Config) *Server {
	s := &Server{Config: config, procedures: tableOf(config.Procedures), numbers: make(map[string]conclavev1.Procedure), workers: make(workers)}
	for _, p := range config.Procedures {
		s.numbers[p.Path] = p.Number
	}
	return s
}

// Stream carries the messages: a stream of Connect, or a connection taken over from
// HTTP/1.1. One goroutine at a time sends, and one receives.
type Stream interface {
	Send(*conclavev1.PipelineResponse) error
	Receive() (*conclavev1.PipelineRequest, error)
}

// Serve serves one stream.
func (s *Server) Serve(ctx context.Context, stream Stream) error {
	if s.Edge.Draining() {
		return apierror.ErrDraining // who is not greeted keeps its calls
	}
	if err := budget.AccountOf(ctx).HolderStream(); err != nil {
		return err
	}
	if err := stream.Send(&conclavev1.PipelineResponse{}); err != nil {
		return err
	}
	ended := make(chan error, 1)
	s.converse(ctx, stream, false, func(_ <-chan struct{}, err error) { ended <- err })
	return <-ended
}

// Shutdown waits for the connections taken over from HTTP/1.1, once the server drains.
// If ctx is done first, it closes them and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error { return s.upgrades.shutdown(ctx) }
