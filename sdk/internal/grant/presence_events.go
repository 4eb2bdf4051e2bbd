package grant

import (
	"slices"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

type reportedLoss struct {
	key   Key
	cause string
}

// handle applies a message of a request, or its end.
func (p *Presence) handle(e presenceEvent) {
	r, st := e.request, e.request.stream
	switch {
	case r != st.attempt && r != st.attached: // abandoned or replaced
	case e.message == nil:
		p.ended(r, e.err, e.ended)
	default:
		if r.heard = time.Now(); e.message.GetAttached() != nil {
			r.at = e.message.GetAttached()
		}
		if r == st.attempt {
			p.confirmed(r)
		}
		p.report(e.message.GetLost())
	}
	p.session.listening.Store(p.streams[0].attached != nil || p.streams[1].attached != nil)
}

// confirmed makes an attempt the stream of its index.
func (p *Presence) confirmed(r *presenceRequest) {
	s, st := p.session, r.stream
	st.attempt = nil
	if id := r.at.GetClusterId(); id != 0 && p.cluster != 0 && id != p.cluster {
		s.Keeper.endIfGone(s.clusterReplaced())
		r.cancel()
		return
	}
	if p.bothBroken() && !s.Deadline.reconnect() { // rule 7
		r.cancel()
		return
	}
	if st.attached != nil { // rule 4
		st.attached.cancel()
	}
	r.confirmed = time.Now()
	st.attached, st.broken, st.retries = r, nil, presenceRetries{backoff: st.retries.backoff}
	if st.index == 1 {
		s.shared.presences.second.Store(int64(r.endpoint))
	}
	if p.sameNode() {
		p.streams[1].retries.ended, p.streams[1].retries.pause = r.confirmed, call.BackoffFirst
		s.shared.presences.warnSameNode.Do(func() {
			s.client.Warnings.Warn("conclave: both presence streams of a session share one node, so release_on_disconnect loses the session "+
				"if that node crashes; make other nodes reachable through the endpoints", "session", s.id, "node", r.at.GetNode())
		})
	}
	if !p.opening {
		s.Start(s.findMissedLosses)
	} else if st.other.intact() {
		p.finishOpening(nil)
	}
}

// ended handles the end of an attempt or of an attached stream.
func (p *Presence) ended(r *presenceRequest, err error, at Stamp) {
	s, st := p.session, r.stream
	if r.cancel(); r.exposed.Load() {
		p.markBroken(st, at)
	}
	if fault.EndedByNode(err) {
		if e := fault.From(err); e.Reason == fault.LeaseNotFound && p.bothBroken() {
			s.Deadline.Stop(s.client.Errors.Of(disconnected("the server has ended it")))
		} else {
			s.Keeper.endIfGone(s.client.Errors.Of(e))
		}
	}
	switch {
	case r == st.attempt:
		p.failed(st, err)
	default:
		s.client.Log.Debug("session: a presence stream has ended", "session", s.id, "node", r.at.GetNode(), "error", err)
		// Only streams that keep ending right after their confirmation are replaced with a pause.
		retries := presenceRetries{ended: time.Now()}
		if time.Since(r.confirmed) < call.BackoffFirst {
			retries.backoff = st.retries.backoff
			retries.pause = min(retries.backoff.Next(1), s.TTL/10)
		}
		if st.attached, st.retries = nil, retries; st.broken == nil && st.attempt == nil {
			p.nextEndpoint(st) // its node is stopping, or has no leader
		}
	}
}

// markBroken records an unexplained end. The second broken stream limits hold-until (rules 6 and 7).
func (p *Presence) markBroken(st *presenceStream, at Stamp) {
	if st.broken != nil {
		return
	}
	if st.broken = &at; p.bothBroken() {
		p.session.Deadline.disconnect(at, p.grace, func() error {
			cause := p.session.lostByDisconnect("both presence streams broke, and neither was replaced in time")
			cause.GivenUp = true // so the code has all of its time to stop (rule 9)
			return p.session.client.Errors.Of(cause)
		})
	}
}

// report passes on the losses that the other stream has not reported.
func (p *Presence) report(losses []*conclavev1.Lost) {
	if len(losses) == 0 || p.session.Ctx.Err() != nil {
		return
	}
	for _, lost := range slices.Backward(losses) { // the end of the session is the last one, and says most
		if loss := (reportedLoss{keyOfLost(lost), lost.GetCause()}); !slices.Contains(p.losses, loss) {
			p.losses = append(p.losses[max(0, len(p.losses)-lostMemory+1):], loss)
			p.session.lose(lost)
		}
	}
}
