package grant

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/asynclog"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Sessions is what the sessions of one client share.
type Sessions struct {
	client     *call.Client
	logs       *asynclog.Queue // flushed before an exit
	exitOnLoss bool
	created    time.Time

	Lapsed    Lapsed
	suspends  suspendWatch
	presences presences
}

// NewSessions returns the state of a client without sessions.
func NewSessions(client *call.Client, logs *asynclog.Queue, exitOnLoss bool) *Sessions {
	return &Sessions{client: client, logs: logs, exitOnLoss: exitOnLoss, created: time.Now()}
}

// Config describes a lease that the service has just granted or renewed.
type Config struct {
	ID      int64
	Cluster uint64 // 0 if unknown
	Card    *conclavev1.Card
	// Sent is when the grant or renewal was requested.
	Sent Stamp
	TTL  time.Duration
	// Grace is the time that the application needs to stop; see Margin.
	Grace time.Duration
	// CheckClaims checks the deadlines of the session's jobs when time has passed that timers do not count.
	CheckClaims func()
}

// Session keeps a lease alive, and tracks what is granted to it.
type Session struct {
	client *call.Client
	shared *Sessions
	id     int64
	TTL    time.Duration
	Card   *conclavev1.Card
	opened Stamp // when the lease was requested
	// cluster is the one in which the session was opened, 0 if unknown. It belongs to the keeper.
	cluster uint64

	Ctx      context.Context // a liveContext, canceled at hold-until
	Deadline *Deadline
	Keeper   *Keeper
	Presence *Presence // nil without WithReleaseOnDisconnect
	Grants   Table
	Blocks   Blocks
	renewals renewals
	// See InstancesDigest.
	hasInstances    atomic.Bool
	instancesDigest atomic.Uint64
	Queues          Queues
	checkClaims     func()
	// Asks is the last number of a request for several mutexes, or for a share.
	Asks atomic.Uint64
	// revocable is set if the session was given up only because the cluster cannot cancel a request yet.
	// Closing it still revokes the lease, which ends that request. The CLI's wrappers rely on this.
	revocable atomic.Bool
	// settled is set once Abandon has nothing more to do.
	settled atomic.Bool

	losses    sync.Once     // starts watchLosses
	listening atomic.Bool   // whether the loss stream is open
	listened  chan struct{} // closed when it has opened or failed for the first time

	mu      sync.Mutex // protects the fields below
	closing bool
	tasks   sync.WaitGroup // the session's goroutines
}

// Open starts the deadline of a lease. The caller then calls KeepAlive.
func (all *Sessions) Open(cfg Config) *Session {
	c := all.client
	s := &Session{
		client: c, shared: all, id: cfg.ID, TTL: cfg.TTL, Card: cfg.Card, opened: cfg.Sent.in(cfg.Cluster), cluster: cfg.Cluster,
		checkClaims: cfg.CheckClaims, listened: make(chan struct{}),
	}
	s.Deadline, s.Ctx = NewDeadline(c.Ctx, s.opened, s.TTL, cfg.Grace, func() error {
		c.Log.Warn("session expired: no renewal was acknowledged in time", "session", s.id, "ttl", s.TTL)
		s.MarkLapsed()
		return c.Errors.New(fault.SessionExpired, "no renewal of the session was acknowledged in time")
	})
	s.Keeper = newKeeper(s.Deadline, s.TTL, c.Log.With("session", s.id), c.Errors, s.newRenewal)
	s.Keeper.created = all.created
	return s
}

// ID returns the ID of the lease.
func (s *Session) ID() int64 { return s.id }

// Client returns the client that makes the session's calls.
func (s *Session) Client() *call.Client { return s.client }

// KeepAlive starts to renew the lease, and calls stopped when that ends. If the lease was requested long
// ago, it waits for the first renewal, at most until ctx is done.
func (s *Session) KeepAlive(ctx context.Context, stopped func()) error {
	unwatch := s.shared.suspends.add(s)
	leave := func() { unwatch(); stopped() }
	if !s.Start(func() { defer leave(); s.Keeper.run(s.Ctx) }) {
		leave()
		s.Deadline.Stop(fault.ErrSessionClosed)
		return s.Err()
	}
	if s.opened.Age() > s.TTL/10 {
		s.Keeper.Check()
		select {
		case <-s.Keeper.renewed:
		case <-s.Ctx.Done():
		case <-ctx.Done():
		}
	}
	return nil
}

// End stops the session's goroutines. It reports whether the caller may revoke the lease, which it
// must not if the session had already ended.
func (s *Session) End(reason, message string) bool {
	for _, b := range s.Blocks.list() {
		if b.implicit {
			b.end()
		}
	}
	live := s.Ctx.Err() == nil
	s.Deadline.Stop(s.client.Errors.New(reason, message))
	s.Join()
	return s.revocable.Swap(false) || live
}

// Join waits for the goroutines of a session that has ended.
func (s *Session) Join() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.tasks.Wait()
}

// Start runs a task that ends when the session's context is done. It returns
// false if the session or the client is closed.
func (s *Session) Start(task func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return false
	}
	s.tasks.Add(1)
	if !s.client.Start(func() { defer s.tasks.Done(); task() }) {
		s.tasks.Done()
		return false
	}
	return true
}

// Err returns the reason why the session ended, or nil if it has not.
func (s *Session) Err() error {
	if s.Ctx.Err() == nil {
		return nil
	}
	return context.Cause(s.Ctx)
}

// MarkLapsed records that the session has ended here, although the service may still keep its lease.
func (s *Session) MarkLapsed() { s.shared.Lapsed.add(s.id, s.Card) }

// Expire ends the session as an outage does. It is for tests.
func (s *Session) Expire() {
	s.Deadline.mu.Lock()
	s.Deadline.sent.monotonic = s.Deadline.sent.monotonic.Add(-s.TTL)
	s.Deadline.mu.Unlock()
	s.Deadline.Recheck()
}
