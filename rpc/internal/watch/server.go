// Package watch serves watches of keys: many over one stream, and those of the same
// keys together.
package watch

import (
	"context"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/edge"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Config configures a Server. All fields but Hint, HistoryID and Budget are required.
type Config struct {
	// Check validates a request.
	Check func(*conclavev1.WatchRequest) error
	// Follow begins a watch at a revision and runs read on it, with a context that is
	// done when the watch must end.
	Follow func(ctx context.Context, req *conclavev1.WatchRequest, start int64, read Reader) error
	// Hint returns the leader's client URLs if this node has no replica of a namespace.
	Hint func(ctx context.Context, namespace string) []string
	// Edge counts the watches and explains their errors.
	Edge *edge.Edge
	// Budget bounds the watches and their messages.
	Budget *budget.Node
	// HistoryID returns the history_id for the first response of a watch.
	HistoryID func(namespace uint32) uint64
}

// Reader reads a watch of a namespace until it ends.
type Reader func(ctx context.Context, namespace uint32, watcher *feed.Watcher) error

// Stream carries the messages. One goroutine at a time sends, and one receives.
type Stream interface {
	Send(*conclavev1.WatchManyResponse) error
	Receive() (*conclavev1.WatchManyRequest, error)
}

// Server serves streams of watches. It is safe for concurrent use.
type Server struct {
	Config
	encodings Encodings
}

// New returns a server.
func New(config Config) *Server { return &Server{Config: config} }
