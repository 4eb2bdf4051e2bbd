package conclave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file has the sessions that a client opens for callers that name none. Locks, terms, waits for counters and
// registrations share them (docs/contributing/client-protocol.md, "Shared sessions"). A worker, a barrier's party
// and a group's member each have their own, because the service identifies them by it.

const (
	// idleSession is how long a shared session stays open without a caller.
	idleSession = 5 * time.Second
	// staleWithin is how soon a request must fail for that to show that its shared session had ended before.
	staleWithin = 5 * time.Second
)

// errSessionOption rejects an option that could have no effect.
var errSessionOption = invalidf("options of a session, such as WithTTL, do not apply to a call in an explicit session; pass them to NewSession")

// ownSessions has the sessions that a client has opened by itself.
type ownSessions struct {
	mu     sync.Mutex // protects the fields below, and the uses of each session
	closed bool
	all    map[*Session]struct{}
	// shared has the session for the next caller with some settings. opening has a channel that is closed when
	// another caller has opened it, or has failed to.
	shared  map[sessionSettings]*Session
	opening map[sessionSettings]chan struct{}
}

// sessionSettings are the options of a session in a comparable form.
type sessionSettings struct {
	ttl, grace, disconnect    time.Duration
	id                        LeaseID
	identity, purpose, labels string
}

func (c *Client) settingsOf(opts []SessionOption) sessionSettings {
	cfg := sessionConfig{ttl: ttlDefault, card: &conclavev1.Card{}}
	for _, opt := range opts {
		opt.applySession(&cfg)
	}
	settings := sessionSettings{cfg.ttl, cfg.grace, *cmp.Or(cfg.disconnect, &c.disconnect), cfg.id, cfg.card.Identity, cfg.card.Purpose, ""}
	if len(cfg.card.Labels) > 0 {
		settings.labels = fmt.Sprintf("%q", cfg.card.Labels)
	}
	return settings
}

// sharing is the state of a shared session.
type sharing struct {
	settings sessionSettings
	uses     int
	idle     *time.Timer // runs while uses is 0
}

// openOwn opens a session that Client.Close closes.
func (c *Client) openOwn(ctx context.Context, opts []SessionOption) (*Session, error) {
	s, err := c.NewSession(ctx, opts...)
	if err != nil {
		return nil, err
	}
	s.closeOwn = sync.OnceFunc(s.closeForClient)
	own := &c.own
	own.mu.Lock()
	closed := own.closed
	if own.all == nil {
		own.all = make(map[*Session]struct{})
	}
	own.all[s] = struct{}{}
	own.mu.Unlock()
	if closed {
		s.closeOwn()
		return nil, errClientClosed
	}
	return s, nil
}

var errClientClosed = &Error{Reason: fault.Closed, Message: "the client is closed"}

// closeForClient closes a session of openOwn.
func (s *Session) closeForClient() {
	own, cause := &s.client.own, errSessionClosed
	own.mu.Lock()
	if own.closed {
		cause = errClientClosed
	}
	own.mu.Unlock()
	if err := s.close(context.Background(), cause); err != nil {
		s.client.calls.Log.Warn("session: revoking it failed, so it expires", "session", s.id, "error", err)
	}
	own.mu.Lock()
	defer own.mu.Unlock()
	delete(own.all, s)
}

// close closes all sessions, and lets no more be opened.
func (own *ownSessions) close() {
	own.mu.Lock()
	own.closed = true
	all := slices.Collect(maps.Keys(own.all))
	own.mu.Unlock()
	var closing sync.WaitGroup
	for _, s := range all {
		closing.Go(s.closeOwn)
	}
	closing.Wait()
}

// share returns a shared session, and whether it was open before. The caller must call its unuse.
func (c *Client) share(ctx context.Context, opts []SessionOption) (s *Session, reused bool, err error) {
	own, settings := &c.own, c.settingsOf(opts)
	for waited := false; ; waited = true {
		own.mu.Lock()
		s, opened := own.shared[settings], own.opening[settings]
		switch {
		case own.closed:
			own.mu.Unlock()
			return nil, false, errClientClosed
		case s != nil && s.lease.Err() == nil && (s.Remaining() > s.TTL()/2 || settings.id != 0): // no other can have its ID
			s.sharing.uses++
			s.sharing.idle.Stop()
			own.mu.Unlock()
			return s, !waited, nil
		case opened == nil:
			if own.opening == nil {
				own.opening, own.shared = make(map[sessionSettings]chan struct{}), make(map[sessionSettings]*Session)
			}
			own.opening[settings] = make(chan struct{})
			own.mu.Unlock()
			s, err = c.openShared(ctx, settings, opts)
			return s, false, err
		}
		own.mu.Unlock()
		select {
		case <-opened:
		case <-ctx.Done():
			return nil, false, c.calls.Interrupted(ctx, &fault.Info{Reason: fault.Unavailable, Message: "the session has not opened yet"}, false)
		}
	}
}

// openShared opens the session for which other callers wait, with one use.
func (c *Client) openShared(ctx context.Context, settings sessionSettings, opts []SessionOption) (*Session, error) {
	s, err := c.openOwn(ctx, opts)
	own := &c.own
	own.mu.Lock()
	defer own.mu.Unlock()
	close(own.opening[settings])
	delete(own.opening, settings)
	if err == nil {
		s.sharing = &sharing{settings: settings, uses: 1, idle: time.AfterFunc(idleSession, s.closeIfIdle)}
		s.sharing.idle.Stop()
		own.shared[settings] = s
		context.AfterFunc(s.lease.Ctx, s.forgetIfLost)
	}
	return s, err
}

// shared reports whether callers share the session, so that their requests must be separate.
func (s *Session) shared() bool { return s.sharing != nil }

// use keeps a shared session open until done is called. Further calls of done do nothing.
func (s *Session) use() (done func()) {
	if !s.shared() {
		return func() {}
	}
	s.client.own.mu.Lock()
	defer s.client.own.mu.Unlock()
	s.sharing.uses++
	return sync.OnceFunc(s.unuse)
}

func (s *Session) unuse() {
	own := &s.client.own
	own.mu.Lock()
	defer own.mu.Unlock()
	switch s.sharing.uses--; {
	case s.sharing.uses > 0 || own.closed:
	case s.lease.Err() != nil: // closing it lets the successors of its grants start
		s.sharing.idle.Reset(0)
	default:
		s.sharing.idle.Reset(idleSession)
	}
}

// unuseAfterLoss ends a term's use of a shared session one TTL after its loss, because the application may never
// resign. The next leader no longer waits for that then.
func (s *Session) unuseAfterLoss(term *grant.Grant) {
	context.AfterFunc(term.Ctx, func() {
		if s.shared() && errors.Is(term.Err(), ErrLost) && pause.For(s.lease.Ctx, s.TTL()) && s.lease.Err() == nil {
			term.Settled()
		}
	})
}

func (s *Session) closeIfIdle() {
	own := &s.client.own
	own.mu.Lock()
	idle := s.sharing.uses == 0
	if idle {
		s.retireLocked()
	}
	own.mu.Unlock()
	if idle {
		s.closeOwn()
	}
}

// forgetIfLost drops a shared session that has ended, because the application may never release its lost holds.
func (s *Session) forgetIfLost() {
	own := &s.client.own
	own.mu.Lock()
	defer own.mu.Unlock()
	if s.retireLocked(); errors.Is(s.lease.Err(), ErrSessionLost) {
		delete(own.all, s)
	}
}

// retireLocked gives a shared session to no further caller.
func (s *Session) retireLocked() {
	if shared := s.client.own.shared; shared[s.sharing.settings] == s {
		delete(shared, s.sharing.settings)
	}
}

// inSession makes a request in an explicit session or, if that is nil, in a shared one. What the request
// is granted must use the session itself.
func inSession[T any](ctx context.Context, c *Client, explicit *Session, opts []SessionOption, request func(*Session) (T, error)) (none T, _ error) {
	if explicit != nil {
		if len(opts) > 0 {
			return none, errSessionOption
		}
		return request(explicit)
	}
	for {
		s, reused, err := c.share(ctx, opts)
		if err != nil {
			return none, err
		}
		began := time.Now()
		granted, err := request(s)
		gone := ctx.Err() == nil && fault.Is(err, fault.SessionLost, fault.LeaseNotFound, fault.NotOwner)
		if gone {
			s.lease.Keeper.Check() // its other callers learn of that, too
			c.own.mu.Lock()
			s.retireLocked()
			c.own.mu.Unlock()
		}
		if s.unuse(); !gone || !reused || time.Since(began) > staleWithin {
			return granted, err
		}
	}
}

// inOwnSessions calls run with a session of its own, and again with a new one if that has ended it.
func (c *Client) inOwnSessions(ctx context.Context, opts []SessionOption, run func(*Session) error) error {
	once := func() (again bool, err error) {
		s, err := c.openOwn(ctx, opts)
		if err != nil {
			return isTransient(err), err
		}
		defer s.closeOwn()
		if err = run(s); err == nil || ctx.Err() != nil || s.lease.Err() != nil {
			rejected := errors.Is(err, ErrLost) && !errors.Is(err, ErrBroken) // such as NOT_HELD, just before the loss
			return errors.Is(s.lease.Err(), ErrSessionLost) && (rejected || errors.Is(err, ErrSessionLost)), err
		}
		s.lease.Probe(ctx) // a rejected request, or a guarded write, can find the loss first
		return errors.Is(s.lease.Err(), ErrSessionLost), err
	}
	for failures := (call.Backoff{}); ; {
		began := time.Now()
		again, err := once()
		if !again || ctx.Err() != nil {
			return err
		}
		c.calls.Warnings.Warn("conclave: continuing with a new session", "error", err)
		if time.Since(began) > steadyTerm {
			failures.Reset()
		}
		if !pause.For(ctx, failures.Next(0)) {
			return call.ContextError(ctx)
		}
	}
}
