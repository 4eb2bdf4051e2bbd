package conclave

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/sdk/internal/asynclog"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
	"github.com/conclavehq/conclave/sdk/internal/worker"
)

// Client is a client of one cluster. It is safe for concurrent use and its calls
// share connections, so one per process is enough.
type Client struct {
	calls    *call.Client
	sessions *grant.Sessions
	workers  *worker.Client
	// The loggers of calls write through logs, so that a blocked logger delays no renewal and no loss.
	logs asynclog.Queue
	// callerLog may block. It is for a warning about the result of an application's call.
	callerLog  *slog.Logger
	jobHeaders jobs.Hook
	observer   Observer      // may be nil
	disconnect time.Duration // the default of WithReleaseOnDisconnect

	own           ownSessions
	registrations registrations
	keptInstances sync.Map // has the *Registration of each instanceName from Client.Register
	rateWaits     rateWaits
	openTerms     sync.Map // has the function that reports the end of each observed *Term of Campaign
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
		return nil, invalidf("%v", cfg.tlsErr)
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
	urls, err := call.ParseEndpoints(buildError, endpoints, cfg.scheme())
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(urls, func(url string) bool { return strings.HasPrefix(url, "http://") }); i >= 0 && cfg.httpsOnly {
		return nil, invalidf("the TLS settings in the environment require https endpoints, not %s", urls[i])
	}
	if i := slices.IndexFunc(urls, connection.IsSocket); i >= 0 && cfg.httpClient != nil {
		return nil, invalidf("WithHTTPClient cannot connect to %s: specify an http or https endpoint", urls[i])
	}
	if cfg.dialTimeout < 0 || cfg.requestTimeout < 0 {
		return nil, invalidf("timeouts must not be negative")
	}
	if cfg.disconnect != 0 && cfg.disconnect < minDisconnectGrace {
		return nil, invalidf("WithReleaseOnDisconnect must be from %v to half the TTL, not %v", minDisconnectGrace, cfg.disconnect)
	}

	c := &Client{callerLog: cfg.logger, jobHeaders: cfg.jobHeaders, observer: cfg.observer, disconnect: cfg.disconnect}
	c.calls = call.New(call.Config{
		URLs:           urls,
		Scheme:         cfg.scheme(),
		Namespace:      cfg.namespace,
		Fixed:          cfg.fixed,
		TestEndpoints:  testEndpoints,
		RequestTimeout: cfg.requestTimeout,
		User:           cfg.user,
		LoginOf:        cfg.loginOf,
		Log:            c.logs.Logger(cfg.logger),
		Warnings:       c.logs.Logger(cfg.warnings),
		Connections: connection.Config{
			HTTPClient:  cfg.httpClient,
			TLS:         cfg.tls,
			RootCAs:     cfg.rootCAs,
			DialTimeout: cfg.dialTimeout,
			Alone:       cfg.unary,
		},
		Errors:     buildError,
		NewWatches: newWatches,
	})
	c.sessions = grant.NewSessions(c.calls, &c.logs, cfg.exitOnLoss)
	c.workers = worker.NewClient(c.calls, errStopping)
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
		return c.calls.Interrupted(ctx, silence, false)
	}
	return err
}

// flushTimeout is how long Close waits for a blocked logger.
const flushTimeout = time.Second

// Close ends all waits, iterators and sessions of the client and returns when
// their goroutines have ended. It first closes the sessions that the client has opened
// by itself, as Session.Close does. It does not revoke explicit sessions, whose holds stay
// taken until the TTL expires, so close those first. Closing twice does
// nothing. Calls on a closed client fail with ErrClosed.
//
// With WithReleaseOnDisconnect, an unrevoked session that held something keeps its two streams
// until its TTL expires or the process exits, so that its code has time to stop.
func (c *Client) Close() error {
	c.own.close()
	c.rateWaits.awaitCanceled()
	c.calls.Close()
	c.awaitTermReports()
	c.logs.Flush(flushTimeout)
	return nil
}

// Endpoints returns the URLs that Dial was given.
func (c *Client) Endpoints() []string { return c.calls.URLs() }

// Namespace returns the name of the client's namespace, as WithNamespace or FromEnv set it.
func (c *Client) Namespace() string { return c.calls.Namespace() }

// namespaceAddress returns how requests name the namespace.
func (c *Client) namespaceAddress() string { return c.calls.NamespaceAddress() }

// pageSize is the number of entries in a page of a listing.
const pageSize = 1000

// pages iterates over a listing, page by page. request returns the request for what follows
// an item, which is nil for the first page.
func pages[Req procedures.Message, Page interface {
	procedures.Message
	GetMore() bool
}, Item, T any](ctx context.Context, c *Client, m procedures.Procedure[Req, Page], request func(last *Item) Req,
	items func(Page) []*Item, translate func(*Item) T, op string, args ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var last *Item
		for {
			res, err := call.Read(ctx, c.calls, m, request(last))
			if err != nil {
				var none T
				yield(none, withOp(err, op, args...))
				return
			}
			for _, last = range items(res) {
				if !yield(translate(last), nil) {
					return
				}
			}
			if !res.GetMore() {
				return
			}
		}
	}
}
