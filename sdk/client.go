package conclave

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/sdk/internal/asynclog"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/hooks"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// Client is a client of one cluster. It is safe for concurrent use and its calls
// share connections, so one per process is enough.
type Client struct {
	space *incarnation
	// log and warnings write through logs, so that a blocked logger delays no renewal and no loss.
	log, warnings *slog.Logger
	logs          asynclog.Queue
	// callerLog may block. It is for a warning about the result of an application's call.
	callerLog      *slog.Logger
	requestTimeout time.Duration
	jobHeaders     jobs.Hook
	observer       Observer // may be nil
	// testEndpoints is set if a test may have chosen the endpoints. They are not those of the environment.
	testEndpoints bool
	exitOnLoss    bool
	created       time.Time

	user        *credentials // nil without WithUser or WithIDTokenFile
	connections *connection.Pool
	endpoints   *endpoints
	hints       hints
	scheme      string // of endpoints without one

	// Waits have their own request IDs: they stay open for long, and would hold
	// back done_below for all other calls.
	quickIDs *requestIDs
	waitIDs  *requestIDs

	lapsed        lapsed
	registrations registrations
	suspends      suspendWatch
	presences     presences
	rateWaits     rateWaits
	abandoned     sync.Map // counts the abandoned handlers of each queue that has had one

	// heard is when a node last answered, and silent since when calls have failed without an
	// answer from any node, both in Unix nanoseconds. silent is 0 if the last one was answered.
	heard, silent atomic.Int64

	ctx    context.Context // canceled by Close
	cancel context.CancelCauseFunc

	mu     sync.Mutex // protects closed and warned, and orders tasks.Go before tasks.Wait
	closed bool
	warned time.Time // when warnThatNoneServes last logged
	tasks  sync.WaitGroup
}

// Dial returns a client for the cluster at the endpoints, URLs such as http://127.0.0.1:7400 or, for a
// node on this machine, unix:///run/conclave.sock. It does not connect yet, unless WaitForAnswer is
// set, so it fails only if an endpoint or option is invalid (ErrInvalid). ctx applies only to this
// call.
//
// With FromEnv, endpoints may be nil.
//
// List all endpoints: the client uses one for as long as it responds, and then switches to the next.
// In a cluster with placement, it also calls the leader of its namespace directly; see
// WithFixedEndpoints.
func Dial(ctx context.Context, endpoints []string, opts ...Option) (*Client, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	cfg := newConfig(opts)
	if cfg.tlsErr != nil {
		return nil, fault.Invalidf("%v", cfg.tlsErr)
	}
	if cfg.envErr != nil {
		return nil, cfg.envErr
	}
	if err := cfg.resolveIdentity(); err != nil {
		return nil, err
	}
	testEndpoints := len(endpoints) > 0 && sandbox.TestsBegun()
	if len(endpoints) == 0 {
		endpoints = cfg.endpoints
	}
	urls, err := parseEndpoints(endpoints, cfg.scheme())
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(urls, func(url string) bool { return strings.HasPrefix(url, "http://") }); i >= 0 && cfg.httpsOnly {
		return nil, fault.Invalidf("the TLS settings in the environment require https endpoints, not %s", urls[i])
	}
	if i := slices.IndexFunc(urls, connection.IsSocket); i >= 0 && cfg.httpClient != nil {
		return nil, fault.Invalidf("WithHTTPClient cannot connect to %s: specify an http or https endpoint", urls[i])
	}
	if cfg.dialTimeout < 0 || cfg.requestTimeout < 0 {
		return nil, fault.Invalidf("timeouts must not be negative")
	}
	if cfg.disconnect != 0 && cfg.disconnect < minDisconnectGrace {
		return nil, fault.Invalidf("WithReleaseOnDisconnect must be from %v to half the TTL, not %v", minDisconnectGrace, cfg.disconnect)
	}

	c := &Client{
		space:          newIncarnation(cfg.namespace),
		callerLog:      cfg.logger,
		requestTimeout: cfg.requestTimeout,
		jobHeaders:     cfg.jobHeaders,
		observer:       cfg.observer,
		testEndpoints:  testEndpoints,
		exitOnLoss:     cfg.exitOnLoss,
		created:        time.Now(),
		scheme:         cfg.scheme(),
		user:           cfg.user,
		hints:          hints{off: cfg.fixed},
		presences:      presences{grace: cfg.disconnect},
		connections: connection.NewPool(connection.Config{
			HTTPClient:   cfg.httpClient,
			TLS:          cfg.tls,
			RootCAs:      cfg.rootCAs,
			DialTimeout:  cfg.dialTimeout,
			Alone:        cfg.unary,
			Unreachable:  fault.NodeUnreachable,
			StrictTokens: cfg.user.isIdentity(),
		}),
		quickIDs: newRequestIDs(""),
		waitIDs:  newRequestIDs("w"),
	}
	c.log, c.warnings = c.logs.Logger(cfg.logger), c.logs.Logger(cfg.warnings)
	c.endpoints = newEndpoints(urls, c.node)
	c.adoptLogin(cfg.loginOf)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	if c.user.isIdentity() {
		c.start(c.refreshTokens)
	}
	if cfg.answer {
		if err := c.waitForAnswer(ctx); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

func (c *Client) waitForAnswer(ctx context.Context) error {
	_, _, err := c.Members(ctx)
	if err != nil && ctx.Err() != nil && !errors.Is(err, ErrUnavailable) {
		silence := &fault.Info{Reason: fault.Unavailable, Message: "no response from " + strings.Join(c.Endpoints(), ", ")}
		return fault.Interrupted(ctx, silence, false)
	}
	return err
}

// flushTimeout is how long Close waits for a blocked logger.
const flushTimeout = time.Second

// Close ends all waits, iterators and sessions of the client and returns when
// their goroutines have ended. It does not revoke open sessions, whose holds stay
// taken until the TTL expires, so close sessions first. Closing twice does
// nothing. Calls on a closed client fail with ErrClosed.
//
// With WithReleaseOnDisconnect, an unrevoked session that held something keeps its two streams
// until its TTL expires or the process exits, so that its code has time to stop.
func (c *Client) Close() error {
	c.rateWaits.awaitCanceled()
	// Cancel first: when start fails, its caller reports the cause of a context.
	c.cancel(fault.New(fault.Closed, "the client is closed"))
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.tasks.Wait()
	c.connections.Close(ErrClosed)
	c.logs.Flush(flushTimeout)
	return nil
}

// Endpoints returns the URLs that Dial was given.
func (c *Client) Endpoints() []string {
	return each(c.endpoints.nodes, func(n *node) string { return n.url })
}

// Namespace returns the name of the client's namespace, as WithNamespace set it.
func (c *Client) Namespace() string {
	if c.space.name == "" {
		return defaultNamespace
	}
	return c.space.name
}

// start runs a task in the background. Close waits for it, so it must end when
// the client's context is done. start returns false if the client is closed.
func (c *Client) start(task func()) bool {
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

// warnThatNoneServes logs that a call has tried all endpoints in vain, once for
// all calls in the same situation.
func (c *Client) warnThatNoneServes(last error) {
	c.mu.Lock()
	due := time.Since(c.warned) >= warnEvery
	if due {
		c.warned = time.Now()
	}
	c.mu.Unlock()
	if due {
		c.warnings.Warn("conclave: no endpoint is available; calls retry until their contexts are done", "endpoints", c.Endpoints(), "last", last)
	}
}

// attached returns a copy of ctx that is also canceled when the client closes.
// The caller must call stop.
func (c *Client) attached(ctx context.Context) (attached context.Context, stop func()) {
	return joined(ctx, c.ctx)
}

// joined returns a copy of ctx that is also canceled, with the cause of other,
// when other is done. The caller must call stop.
func joined(ctx, other context.Context) (both context.Context, stop func()) {
	both, cancel := context.WithCancelCause(ctx)
	leave := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return both, func() {
		leave()
		cancel(nil)
	}
}

func init() {
	hooks.Expire = func(session any) {
		s := session.(*Session)
		s.deadline.mu.Lock()
		s.deadline.sent.monotonic = s.deadline.sent.monotonic.Add(-s.ttl)
		s.deadline.mu.Unlock()
		s.deadline.ring()
	}
	hooks.Endpoint = func(client any) string { return client.(*Client).endpoints.pick().url }
	hooks.Retryable = func(reason string) bool { return fault.Info{Reason: reason}.Retryable() }
}
