package conclave

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/asynclog"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// sharedState is what the sessions of one client share.
type sharedState struct {
	client     *caller
	logs       *asynclog.Queue // flushed before an exit
	exitOnLoss bool
	created    time.Time

	lapsed    lapsed
	suspends  suspendWatch
	presences presences
}

// newSharedState returns the state of a client without sessions.
func newSharedState(client *caller, logs *asynclog.Queue, exitOnLoss bool) *sharedState {
	return &sharedState{client: client, logs: logs, exitOnLoss: exitOnLoss, created: time.Now()}
}

// liveConfig describes a lease that the service has just granted or renewed.
type liveConfig struct {
	ID      int64
	Cluster uint64 // 0 if unknown
	Card    *conclavev1.Card
	// Sent is when the grant or renewal was requested.
	Sent stamp
	TTL  time.Duration
	// Grace is the time that the application needs to stop; see Margin.
	Grace time.Duration
	// CheckClaims checks the deadlines of the session's jobs when time has passed that timers do not count.
	CheckClaims func()
}

// liveSession keeps a lease alive, and tracks what is granted to it.
type liveSession struct {
	client *caller
	shared *sharedState
	id     int64
	ttl    time.Duration
	card   *conclavev1.Card
	opened stamp // when the lease was requested
	// cluster is the one in which the session was opened, 0 if unknown. It belongs to the keeper.
	cluster uint64

	ctx         context.Context // a liveContext, canceled at hold-until
	deadline    *deadline
	keeper      *keeper
	presence    *presence // nil without WithReleaseOnDisconnect
	grants      grants
	blocks      blocks
	renewals    renewals
	lines       lines
	checkClaims func()

	losses    sync.Once     // starts watchLosses
	listening atomic.Bool   // whether the loss stream is open
	listened  chan struct{} // closed when it has opened or failed for the first time

	mu      sync.Mutex // protects the fields below
	closing bool
	tasks   sync.WaitGroup // the session's goroutines
}

// newLiveSession starts the deadline of a lease. The caller then calls KeepAlive.
func (all *sharedState) newLiveSession(cfg liveConfig) *liveSession {
	c := all.client
	s := &liveSession{
		client: c, shared: all, id: cfg.ID, ttl: cfg.TTL, card: cfg.Card, opened: cfg.Sent.in(cfg.Cluster), cluster: cfg.Cluster,
		checkClaims: cfg.CheckClaims, listened: make(chan struct{}),
	}
	s.deadline, s.ctx = newDeadline(c.ctx, s.opened, s.ttl, cfg.Grace, func() error {
		c.log.Warn("session expired: no renewal was acknowledged in time", "session", s.id, "ttl", s.ttl)
		s.markLapsed()
		return fault.New(fault.SessionExpired, "no renewal of the session was acknowledged in time")
	})
	s.keeper = newKeeper(s.deadline, s.ttl, c.log.With("session", s.id), s.newRenewal)
	s.keeper.created = all.created
	return s
}

// keepAlive starts to renew the lease, and calls stopped when that ends. If the lease was requested long
// ago, it waits for the first renewal, at most until ctx is done.
func (s *liveSession) keepAlive(ctx context.Context, stopped func()) error {
	unwatch := s.shared.suspends.add(s)
	leave := func() { unwatch(); stopped() }
	if !s.start(func() { defer leave(); s.keeper.run(s.ctx) }) {
		leave()
		s.deadline.stop(fault.ErrSessionClosed)
		return s.err()
	}
	if s.opened.age() > s.ttl/10 {
		s.keeper.check()
		select {
		case <-s.keeper.renewed:
		case <-s.ctx.Done():
		case <-ctx.Done():
		}
	}
	return nil
}

// end stops the session's goroutines. It returns false if the session had already
// ended.
func (s *liveSession) end(message string) bool {
	for _, b := range s.blocks.list() {
		if b.implicit {
			b.end()
		}
	}
	live := s.ctx.Err() == nil
	s.deadline.stop(fault.New(fault.SessionClosed, message))
	s.join()
	return live
}

// join waits for the goroutines of a session that has ended.
func (s *liveSession) join() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.tasks.Wait()
}

// start runs a task that ends when the session's context is done. It returns
// false if the session or the client is closed.
func (s *liveSession) start(task func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return false
	}
	s.tasks.Add(1)
	if !s.client.start(func() { defer s.tasks.Done(); task() }) {
		s.tasks.Done()
		return false
	}
	return true
}

// err returns the reason why the session ended, or nil if it has not.
func (s *liveSession) err() error {
	if s.ctx.Err() == nil {
		return nil
	}
	return context.Cause(s.ctx)
}

// markLapsed records that the session has ended here, although the service may still keep its lease.
func (s *liveSession) markLapsed() { s.shared.lapsed.add(s.id, s.card) }

// expire ends the session as an outage does. It is for tests.
func (s *liveSession) expire() {
	s.deadline.mu.Lock()
	s.deadline.sent.monotonic = s.deadline.sent.monotonic.Add(-s.ttl)
	s.deadline.mu.Unlock()
	s.deadline.ring()
}
