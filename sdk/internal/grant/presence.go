package grant

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// The files presence*.go implement "Presence streams" of docs/contributing/client-protocol.md, and cite its rules by number.

// presences is what the presence streams of a client's sessions share.
type presences struct {
	setUp sync.Once
	// routes has one route for each index and configured endpoint, so the streams of a session share
	// no connection, and failovers and leader hints do not affect them (rules 2 and 3).
	routes [leases.Streams][]*connection.Route
	// second is the endpoint at which a stream with index 1 last attached.
	second       atomic.Int64
	warnSameNode sync.Once
}

// Presence keeps the two presence streams of a session. Only run and what it calls change its state.
type Presence struct {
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
	broken *Stamp

	endpoint int // of the next attempt
	retries  presenceRetries
}

// AttachPresence attaches both streams (rule 1). It also returns nil if the session has been lost meanwhile. After an
// error, the caller ends the session.
func (s *Session) AttachPresence(ctx context.Context, grace time.Duration, cluster uint64) (err error) {
	c := s.client
	s.shared.presences.setUp.Do(s.shared.setUpPresence)
	p := &Presence{
		session: s, id: 1 + rand.Uint64N(math.MaxInt64), cluster: cluster, grace: grace,
		events: make(chan presenceEvent), opened: make(chan error, 1), opening: true,
	}
	p.ctx, p.close = context.WithCancel(context.Background())
	for i, endpoint := range []int64{c.Endpoints.Current.Load(), s.shared.presences.second.Load()} {
		p.streams[i] = presenceStream{index: i, other: &p.streams[1-i], endpoint: int(endpoint)}
	}
	s.Presence = p
	go p.run()
	select {
	case err = <-p.opened:
	case <-s.Ctx.Done():
	case <-ctx.Done():
		err = s.client.Interrupted(ctx, p.failure.Load(), false)
	}
	return err
}

func (all *Sessions) setUpPresence() {
	c := all.client
	for i := range all.presences.routes {
		for _, n := range c.Endpoints.Nodes {
			all.presences.routes[i] = append(all.presences.routes[i], c.Connections.Route(n.Address))
		}
	}
	all.presences.second.Store(rand.Int64N(int64(len(c.Endpoints.Nodes))))
	if c.User != nil && !c.User.IsIdentity() { // Dial has started it for an ID token
		c.Start(c.RefreshTokens)
	}
}

// run keeps the streams attached while the session lasts, and open for as long as its code may run.
func (p *Presence) run() {
	defer p.close()
	s, timer := p.session, time.NewTimer(p.session.TTL)
	defer timer.Stop()
	for s.Ctx.Err() == nil {
		timer.Reset(p.maintain())
		select {
		case e := <-p.events:
			p.handle(e)
		case <-timer.C:
		case <-s.Ctx.Done():
		}
	}
	p.linger(timer)
}

// linger keeps the open streams of a session that has ended, and attaches no more (rule 11).
func (p *Presence) linger(timer *time.Timer) {
	s := p.session
	for closed := s.client.Ctx.Done(); p.streams[0].open() || p.streams[1].open() || p.bothBroken(); {
		left := s.Deadline.streamsNeeded()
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
			if closed = nil; len(s.Grants.Snapshot()) == 0 && len(s.Blocks.list()) == 0 {
				return // no code can depend on them
			}
		}
	}
}

func (st *presenceStream) open() bool { return st.attached != nil || st.attempt != nil }

// intact reports whether the cluster has the stream attached, as far as the client knows.
func (st *presenceStream) intact() bool { return st.attached != nil && st.broken == nil }

func (p *Presence) bothBroken() bool {
	return p.streams[0].broken != nil && p.streams[1].broken != nil
}

// sameNode reports whether both streams are at one of several nodes.
func (p *Presence) sameNode() bool {
	a, b := &p.streams[0], &p.streams[1]
	return a.intact() && b.intact() && a.attached.at.GetNode() == b.attached.at.GetNode() && !a.attached.at.GetOnlyNode()
}

// finishOpening lets AttachPresence return. Further calls do nothing.
func (p *Presence) finishOpening(err error) {
	if p.opening {
		p.opening = false
		p.opened <- err
	}
}

// Revoked closes the streams (rule 10). p may be nil.
func (p *Presence) Revoked() {
	if p != nil {
		p.close()
	}
}

// disconnected returns the cause of a session that was lost by a disconnect.
func disconnected(detail string) fault.Info {
	return fault.Info{Reason: fault.SessionExpired, Message: "the session expired because it was disconnected: " + detail}
}

// lostByDisconnect records such a loss of a session that the service may still have, and returns its cause.
func (s *Session) lostByDisconnect(detail string) fault.Info {
	cause := disconnected(detail)
	s.client.Log.Warn(cause.Message, "session", s.id)
	s.MarkLapsed()
	return cause
}
