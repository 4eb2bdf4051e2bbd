package conclave

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// The files presence*.go implement "Presence streams" of docs/contributing/client-protocol.md, and cite its rules by number.

// presences is what the presence streams of a client's sessions share.
type presences struct {
	grace time.Duration // the default
	setUp sync.Once
	// routes has one route for each index and configured endpoint, so the streams of a session share
	// no connection, and failovers and leader hints do not affect them (rules 2 and 3).
	routes [leases.Streams][]*connection.Route
	// second is the endpoint at which a stream with index 1 last attached.
	second                        atomic.Int64
	warnUnsupported, warnSameNode sync.Once
}

// presence keeps the two presence streams of a session. Only run and what it calls change its state.
type presence struct {
	session     *Session
	id, cluster uint64
	grace       time.Duration

	// ctx is that of the streams. It outlives the session and the client (rule 11).
	ctx    context.Context
	close  context.CancelFunc
	events chan presenceEvent
	// opened gets one result: nil once the session may be used, or the error that prevents that.
	opened chan error
	// failure is the error of the latest failed attempt.
	failure atomic.Pointer[fault.Info]
	// unsupported is set if the cluster cannot attach streams.
	unsupported atomic.Bool

	streams [leases.Streams]presenceStream
	opening bool
	losses  []reportedLoss // the latest ones, because both streams report each
}

// presenceStream is the state of one index.
type presenceStream struct {
	index  int
	other  *presenceStream
	number uint64 // of the latest attempt
	// attached is the open request that was confirmed last, and attempt one without a response. Each may be nil.
	attached, attempt *presenceRequest
	// broken is the time of the first unexplained end since the last attachment, or nil (rule 6).
	broken *stamp

	endpoint int // of the next attempt
	retries  presenceRetries
}

// attachPresence attaches both streams (rule 1). It also returns nil if the session has been lost meanwhile. After an
// error, the session is closed.
func (s *Session) attachPresence(ctx context.Context, grace time.Duration, cluster uint64) (err error) {
	c := s.client
	c.presences.setUp.Do(c.setUpPresence)
	p := &presence{
		session: s, id: 1 + rand.Uint64N(math.MaxInt64), cluster: cluster, grace: grace,
		events: make(chan presenceEvent), opened: make(chan error, 1), opening: true,
	}
	p.ctx, p.close = context.WithCancel(context.Background())
	for i, endpoint := range []int64{c.endpoints.current.Load(), c.presences.second.Load()} {
		p.streams[i] = presenceStream{index: i, other: &p.streams[1-i], endpoint: int(endpoint)}
	}
	s.presence = p
	go p.run()
	select {
	case err = <-p.opened:
	case <-s.ctx.Done():
	case <-ctx.Done():
		err = fault.Interrupted(ctx, p.failure.Load(), false)
	}
	if err != nil && s.end("the session could not be opened") {
		c.lapsed.add(s.id, s.card)
		c.start(s.revokeLate)
	}
	return err
}

func (c *Client) setUpPresence() {
	for i := range c.presences.routes {
		c.presences.routes[i] = each(c.endpoints.nodes, func(n *node) *connection.Route { return c.connections.Route(n.address) })
	}
	c.presences.second.Store(rand.Int64N(int64(len(c.endpoints.nodes))))
	if c.user != nil && !c.user.isIdentity() { // Dial has started it for an ID token
		c.start(c.refreshTokens)
	}
}

// run keeps the streams attached while the session lasts, and open for as long as its code may run.
func (p *presence) run() {
	defer p.close()
	s, timer := p.session, time.NewTimer(p.session.ttl)
	defer timer.Stop()
	for s.ctx.Err() == nil {
		timer.Reset(p.maintain())
		select {
		case e := <-p.events:
			p.handle(e)
		case <-timer.C:
		case <-s.ctx.Done():
		}
	}
	p.linger(timer)
}

// linger keeps the open streams of a session that has ended, and attaches no more (rule 11).
func (p *presence) linger(timer *time.Timer) {
	s := p.session
	for closed := s.client.ctx.Done(); p.streams[0].open() || p.streams[1].open() || p.bothBroken(); {
		left := s.deadline.streamsNeeded()
		if left <= 0 {
			s.shortenTimeToStop()
			return
		}
		timer.Reset(left)
		select {
		case e := <-p.events:
			p.handle(e)
		case <-timer.C:
		case <-p.ctx.Done():
			return
		case <-closed:
			if closed = nil; len(s.grants.beliefs()) == 0 && len(s.blocks.list()) == 0 {
				return // no code can depend on them
			}
		}
	}
}

func (st *presenceStream) open() bool { return st.attached != nil || st.attempt != nil }

// intact reports whether the cluster has the stream attached, as far as the client knows.
func (st *presenceStream) intact() bool { return st.attached != nil && st.broken == nil }

func (p *presence) bothBroken() bool {
	return p.streams[0].broken != nil && p.streams[1].broken != nil
}

// sameNode reports whether both streams are at one of several nodes.
func (p *presence) sameNode() bool {
	a, b := &p.streams[0], &p.streams[1]
	return a.intact() && b.intact() && a.attached.at.GetNode() == b.attached.at.GetNode() && !a.attached.at.GetOnlyNode()
}

// finishOpening lets attachPresence return. Further calls do nothing.
func (p *presence) finishOpening(err error) {
	if p.opening {
		p.opening = false
		p.opened <- err
	}
}

// reportsLosses reports whether the session needs no other loss stream. p may be nil.
func (p *presence) reportsLosses() bool { return p != nil && !p.unsupported.Load() }

// revoked closes the streams (rule 10). p may be nil.
func (p *presence) revoked() {
	if p != nil {
		p.close()
	}
}

const minDisconnectGrace = leases.MinGraceMs * time.Millisecond

// DisconnectOption is an option of a session, or of a client for all of its sessions.
type DisconnectOption interface {
	Option
	SessionOption
}

// WithReleaseOnDisconnect makes a session expire once its connections to the cluster have been closed for the
// grace period d, from 50 ms to half the TTL. The locks, terms, partitions, jobs and instances of a killed process
// then pass on after d instead of the TTL. Pauses and partitions close no connection, so the TTL still applies to
// them. Use 100 ms for direct connections. Behind a proxy, use at least 1 s, and more than its restart takes.
//
// The session keeps streams to two nodes. If both break, and neither is replaced within three quarters of d, it ends with
// ErrSessionExpired. Its code then has an eighth of d to stop, even with WithGrace. A process that is paused
// meanwhile, or whose ends of the connections stay open, may learn of the loss after the next holder has started.
//
// Given to Dial, it is the default for the client's sessions. It has no effect on GrantLease and AttachSession, and
// AttachSession cannot take such a session over. Default: 0, which turns it off.
func WithReleaseOnDisconnect(d time.Duration) DisconnectOption { return disconnectOption(d) }

type disconnectOption time.Duration

func (d disconnectOption) apply(cfg *config)               { cfg.disconnect = time.Duration(d) }
func (d disconnectOption) applySession(cfg *sessionConfig) { cfg.disconnect = new(time.Duration(d)) }
func (disconnectOption) runOption()                        {}

// disconnectGrace returns the grace period of a new session, or 0 if it has none.
func (c *Client) disconnectGrace(cfg *sessionConfig) (time.Duration, error) {
	grace, most := *cmp.Or(cfg.disconnect, &c.presences.grace), cmp.Or(cfg.ttl, ttlDefault)/2
	if grace != 0 && (grace < minDisconnectGrace || grace > most) {
		return 0, fault.Invalidf("WithReleaseOnDisconnect must be from %v to half the TTL (%v), not %v", minDisconnectGrace, most, grace)
	}
	return grace.Truncate(time.Millisecond), nil
}

// checkTransferable rejects a lease with presence streams. It expires when another client's connections
// close, which this client would not notice in time.
func (c *Client) checkTransferable(ctx context.Context, id LeaseID) error {
	res, err := read(ctx, c, procedures.GetLease, &conclavev1.GetLeaseRequest{Namespace: c.namespaceAddress(), LeaseId: int64(id)})
	if res.GetLease().GetReleaseOnDisconnect().AsDuration() > 0 {
		return fault.New(fault.WrongState, "the session ends with the connections of the client that opened it; "+
			"open it without release_on_disconnect to hand it over")
	}
	return err
}

// disconnected returns the cause of a session that was lost by a disconnect.
func disconnected(detail string) fault.Info {
	return fault.Info{Reason: fault.SessionExpired, Message: "the session expired because it was disconnected: " + detail}
}

// lostByDisconnect records such a loss of a session that the service may still have, and returns its cause.
func (s *Session) lostByDisconnect(detail string) fault.Info {
	cause := disconnected(detail)
	s.client.log.Warn(cause.Message, "session", s.id)
	s.client.lapsed.add(s.id, s.card)
	return cause
}
