package call

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Config has the settings of a client.
type Config struct {
	// URLs are the configured endpoints, as ParseEndpoints returns them.
	URLs []string
	// Scheme is that of endpoints without one.
	Scheme    string
	Namespace string
	// Fixed makes the client ignore leader hints.
	Fixed bool
	// TestEndpoints is set if a test may have chosen the endpoints. They are not those of the environment.
	TestEndpoints  bool
	RequestTimeout time.Duration
	// User and LoginOf may be nil.
	User    *Credentials
	LoginOf *Client
	// Log and Warnings must not block.
	Log, Warnings *slog.Logger
	Connections   connection.Config
	// Errors creates the errors that the application gets, whose type belongs to the API.
	Errors fault.Builder
	// NewWatches returns a node's watches of keys.
	NewWatches func(pool *connection.Pool, address string, led func(leader []string)) Watches
}

// Client makes the calls to one namespace of a cluster. It is safe for concurrent use.
type Client struct {
	space          *namespace
	Log, Warnings  *slog.Logger
	Errors         fault.Builder
	RequestTimeout time.Duration
	testEndpoints  bool

	User        *Credentials // nil without WithUser or WithIDTokenFile
	Connections *connection.Pool
	Endpoints   *Endpoints
	hints       hints
	scheme      string // of endpoints without one
	newWatches  func(*connection.Pool, string, func([]string)) Watches

	// Waits have their own request IDs: they stay open for long, and would hold
	// back done_below for all other calls.
	QuickIDs *RequestIDs
	WaitIDs  *RequestIDs

	// heard is when a node last answered, and silent since when calls have failed without an
	// answer from any node, both in Unix nanoseconds. silent is 0 if the last one was answered.
	heard, silent atomic.Int64

	Ctx    context.Context // canceled by Close
	cancel context.CancelCauseFunc

	mu     sync.Mutex // protects closed and warned, and orders tasks.Go before tasks.Wait
	closed bool
	warned time.Time // when warnThatNoneServes last logged
	tasks  sync.WaitGroup
}

// New returns a client that has not connected yet.
func New(cfg Config) *Client {
	cfg.Connections.Unreachable, cfg.Connections.StrictTokens = fault.NodeUnreachable, cfg.User.IsIdentity()
	c := &Client{
		space:          newNamespace(cfg.Namespace),
		Log:            cfg.Log,
		Warnings:       cfg.Warnings,
		Errors:         cfg.Errors,
		RequestTimeout: cfg.RequestTimeout,
		testEndpoints:  cfg.TestEndpoints,
		User:           cfg.User,
		Connections:    connection.NewPool(cfg.Connections),
		hints:          hints{off: cfg.Fixed},
		scheme:         cfg.Scheme,
		newWatches:     cfg.NewWatches,
		QuickIDs:       NewRequestIDs(""),
		WaitIDs:        NewRequestIDs("w"),
	}
	c.Endpoints = newEndpoints(cfg.URLs, c.node)
	c.adoptLogin(cfg.LoginOf)
	c.Ctx, c.cancel = context.WithCancelCause(context.Background())
	if c.User.IsIdentity() {
		c.Start(c.RefreshTokens)
	}
	return c
}

// Close ends all calls and tasks, and waits for the tasks.
func (c *Client) Close() {
	// Cancel first: when Start fails, its caller reports the cause of a context.
	c.cancel(c.Errors.New(fault.Closed, "the client is closed"))
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.tasks.Wait()
	c.Connections.Close(fault.ErrClosed)
}

// URLs returns the configured endpoints.
func (c *Client) URLs() []string {
	urls := make([]string, len(c.Endpoints.Nodes))
	for i, n := range c.Endpoints.Nodes {
		urls[i] = n.URL
	}
	return urls
}

// Start runs a task in the background. Close waits for it, so it must end when
// the client's context is done. Start returns false if the client is closed.
func (c *Client) Start(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.tasks.Go(task)
	return true
}

// answered notes that a node has answered.
func (c *Client) answered() {
	c.heard.Store(time.Now().UnixNano())
	if c.silent.Load() != 0 {
		c.silent.Store(0)
	}
}

// warnEvery is how often warnThatNoneServes logs at most.
const warnEvery = 30 * time.Second

// warnThatNoneServes logs that a call has failed at all endpoints, once for
// all calls in the same situation.
func (c *Client) warnThatNoneServes(last error) {
	c.mu.Lock()
	due := time.Since(c.warned) >= warnEvery
	if due {
		c.warned = time.Now()
	}
	c.mu.Unlock()
	if due {
		c.Warnings.Warn("conclave: no endpoint is available; calls retry until their contexts are done", "endpoints", c.URLs(), "last", last)
	}
}

// attached returns a copy of ctx that is also canceled when the client closes.
// The caller must call stop.
func (c *Client) attached(ctx context.Context) (attached context.Context, stop func()) {
	return Joined(ctx, c.Ctx)
}

// Joined returns a copy of ctx that is also canceled, with the cause of other,
// when other is done. The caller must call stop.
func Joined(ctx, other context.Context) (both context.Context, stop func()) {
	both, cancel := context.WithCancelCause(ctx)
	leave := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return both, func() {
		leave()
		cancel(nil)
	}
}
