package grant

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// connectTimeout is how long an attempt waits for a connection if there are other endpoints.
const connectTimeout = 250 * time.Millisecond

// presenceRetries describes the attempts at one index since its last attachment.
type presenceRetries struct {
	// misses counts all that failed. timeouts and denials count two of the causes.
	misses, timeouts, denials int
	backoff                   call.Backoff
	// The next attempt is due pause after ended.
	ended time.Time
	pause time.Duration
}

// maintain abandons and starts the attempts that are due. It returns the time until it must run again, unless
// an event comes first.
func (p *Presence) maintain() time.Duration {
	for i := range p.streams {
		if st := &p.streams[i]; st.attempt != nil && time.Until(st.attempt.due) <= 0 {
			p.abandon(st)
		}
	}
	next := p.session.TTL
	for i := range p.streams {
		st := &p.streams[i]
		if st.attempt == nil && p.mayAttempt(st) {
			if wait := p.untilAttempt(st); wait > 0 {
				next = min(next, wait)
			} else {
				p.attempt(st)
			}
		}
		if st.attempt != nil {
			next = min(next, time.Until(st.attempt.due))
		}
	}
	return next
}

// mayAttempt applies rule 5: an attempt must not break the session's last unbroken stream.
func (p *Presence) mayAttempt(st *presenceStream) bool {
	return st.broken != nil || st.other.broken == nil && st.other.attempt == nil
}

// untilAttempt returns the time until a stream must be replaced (rules 2, 4 and 7).
func (p *Presence) untilAttempt(st *presenceStream) time.Duration {
	pause := st.retries.pause
	if p.bothBroken() {
		pause = min(pause, p.grace/8)
	}
	wait := pause - time.Since(st.retries.ended)
	if st.intact() && !p.searching(st) {
		wait = max(wait, p.untilSilent(st))
	}
	return wait
}

func (p *Presence) untilSilent(st *presenceStream) time.Duration {
	return p.session.TTL - time.Since(st.attached.heard)
}

// searching reports whether a stream works, but should move to another node.
func (p *Presence) searching(st *presenceStream) bool {
	return st.index == 1 && p.sameNode() && p.untilSilent(st) > 0
}

// attempt starts a request with the next number.
func (p *Presence) attempt(st *presenceStream) {
	s := p.session
	if old := st.attached; old != nil && st.retries.misses == 0 && p.untilSilent(st) <= 0 {
		old.link.Load().Suspect()
		p.nextEndpoint(st)
	}
	st.number++
	r := &presenceRequest{stream: st, number: st.number}
	if other := st.other.attached; st.other.intact() && (st.retries.misses < connection.MaxMisses || p.searching(st)) {
		if r.avoid = other.at; st.retries.misses == 0 && st.endpoint == other.endpoint {
			p.nextEndpoint(st)
		}
	}
	timeout := min(s.TTL/5, s.client.RequestTimeout)
	if !p.bothBroken() { // the cluster may be slow, and each abandoned attempt costs it two commits
		timeout <<= min(st.retries.timeouts, 2)
	}
	r.endpoint, r.due, r.connectTimeout = st.endpoint, time.Now().Add(timeout), timeout
	if len(s.client.Endpoints.Nodes) > 1 {
		if r.connectTimeout = min(timeout/2, connectTimeout); p.bothBroken() {
			r.connectTimeout = min(r.connectTimeout, p.grace/8)
		}
	}
	r.ctx, r.cancel = context.WithCancel(p.ctx)
	st.attempt = r
	go p.serve(r)
}

func (p *Presence) nextEndpoint(st *presenceStream) {
	st.endpoint = (st.endpoint + 1) % len(p.session.client.Endpoints.Nodes)
}

// abandon ends an attempt without a response. Its node may report that as a close (rule 6).
func (p *Presence) abandon(st *presenceStream) {
	r, at := st.attempt, Now()
	if link := r.link.Load(); link != nil {
		link.Suspect()
	}
	if r.cancel(); r.exposed.Load() {
		p.markBroken(st, at)
	}
	st.retries.timeouts++
	p.failed(st, p.session.client.Errors.New(fault.Unavailable, "timed out waiting for a node to confirm a presence stream"))
}

// failed ends an attempt, and schedules the next one.
func (p *Presence) failed(st *presenceStream, err error) {
	s, retries := p.session, &st.retries
	c := s.client
	at := c.Endpoints.Nodes[st.attempt.endpoint]
	st.attempt, retries.ended = nil, time.Now()
	retries.misses++
	p.nextEndpoint(st)
	log, level := c.Log, slog.LevelDebug
	switch {
	case p.searching(st):
		retries.pause = min(max(2*retries.pause, call.BackoffFirst), s.TTL/3)
	case errors.Is(err, connection.ErrAvoided) && retries.misses <= connection.MaxMisses:
		retries.pause = 0
	default:
		e := fault.From(err).At(at.URL)
		p.failure.Store(&e)
		retries.pause = min(max(retries.backoff.Next(len(c.Endpoints.Nodes)-1), e.RetryAfter), s.TTL/10)
		if e.Denied() {
			if retries.denials++; retries.denials == call.MaxRejections {
				p.finishOpening(p.session.client.Errors.Of(e))
			}
		}
		if retries.backoff.Failures == warnAfterStreams {
			if level = slog.LevelWarn; p.opening { // the application is waiting
				log = c.Warnings
			}
		}
	}
	log.Log(p.ctx, level, "conclave: cannot attach a presence stream; retrying", "session", s.id, "endpoint", at.URL, "error", err)
}
