package conclave

import (
	"slices"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

type reportedLoss struct {
	key   grantKey
	cause string
}

// handle applies a message of a request, or its end.
func (p *presence) handle(e presenceEvent) {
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
	if p.reportsLosses() {
		p.session.listening.Store(p.streams[0].attached != nil || p.streams[1].attached != nil)
	}
}

// confirmed makes an attempt the stream of its index.
func (p *presence) confirmed(r *presenceRequest) {
	s, st := p.session, r.stream
	st.attempt = nil
	if id := r.at.GetClusterId(); id != 0 && p.cluster != 0 && id != p.cluster {
		s.keeper.endIfGone(s.clusterReplaced())
		r.cancel()
		return
	}
	if p.bothBroken() && !s.deadline.reconnect() { // rule 7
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
		p.streams[1].retries.ended, p.streams[1].retries.pause = r.confirmed, backoffFirst
		s.shared.presences.warnSameNode.Do(func() {
			s.client.warnings.Warn("conclave: both presence streams of a session share one node, so release_on_disconnect loses the session "+
				"if that node crashes; make other nodes reachable through the endpoints", "session", s.id, "node", r.at.GetNode())
		})
	}
	if !p.opening {
		s.start(s.findMissedLosses)
	} else if st.other.intact() {
		p.finishOpening(nil)
	}
}

// ended handles the end of an attempt or of an attached stream.
func (p *presence) ended(r *presenceRequest, err error, at stamp) {
	s, st := p.session, r.stream
	if r.cancel(); r.exposed.Load() {
		p.markBroken(st, at)
	}
	if fault.EndedByNode(err) {
		if e := fault.From(err); e.Reason == fault.LeaseNotFound && p.bothBroken() {
			s.deadline.stop(disconnected("the server has ended it").Err())
		} else {
			s.keeper.endIfGone(e.Err())
		}
	}
	switch {
	case err == errNoPresence:
		st.attempt = nil
		p.fallBack()
	case r == st.attempt:
		p.failed(st, err)
	default:
		s.client.log.Debug("session: a presence stream has ended", "session", s.id, "node", r.at.GetNode(), "error", err)
		// Only streams that keep ending right after their confirmation are replaced with a pause.
		retries := presenceRetries{ended: time.Now()}
		if time.Since(r.confirmed) < backoffFirst {
			retries.backoff = st.retries.backoff
			retries.pause = min(retries.backoff.next(1), s.ttl/10)
		}
		if st.attached, st.retries = nil, retries; st.broken == nil && st.attempt == nil {
			p.nextEndpoint(st) // its node is stopping, or has no leader
		}
	}
}

// markBroken records an unexplained end. The second broken stream limits hold-until (rules 6 and 7).
func (p *presence) markBroken(st *presenceStream, at stamp) {
	if st.broken != nil {
		return
	}
	if st.broken = &at; p.bothBroken() {
		p.session.deadline.disconnect(at, p.grace, func() error {
			cause := p.session.lostByDisconnect("both presence streams broke, and neither was replaced in time")
			cause.GivenUp = true // so the code has all of its time to stop (rule 9)
			return cause.Err()
		})
	}
}

// fallBack leaves the session to its TTL.
func (p *presence) fallBack() {
	s := p.session
	p.unsupported.Store(true)
	s.listening.Store(false)
	s.shared.presences.warnUnsupported.Do(func() {
		s.client.warnings.Warn("conclave: release_on_disconnect has no effect, and sessions end by their TTL, " +
			"because the cluster does not attach presence streams; run: conclave upgrade finalize")
	})
	if !p.opening {
		s.listenForLosses()
	}
	p.finishOpening(nil)
}

// report passes on the losses that the other stream has not reported.
func (p *presence) report(losses []*conclavev1.Lost) {
	if len(losses) == 0 || p.session.ctx.Err() != nil {
		return
	}
	for _, lost := range slices.Backward(losses) { // the end of the session is the last one, and says most
		if loss := (reportedLoss{keyOfLost(lost), lost.GetCause()}); !slices.Contains(p.losses, loss) {
			p.losses = append(p.losses[max(0, len(p.losses)-lostMemory+1):], loss)
			p.session.lose(lost)
		}
	}
}
