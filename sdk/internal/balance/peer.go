package balance

import "time"

const (
	// avoidFor is how long an unreachable address is suspended.
	avoidFor = 5 * time.Second
	// An address is stalled if stallRequests have had no response, for stallMargin beyond the usual response time.
	// It then gets one request after a pause as long as its silence so far, from avoidFor to maxProbePause.
	stallRequests = 4
	stallMargin   = 50 * time.Millisecond
	maxProbePause = 30 * time.Second
	// firstPatience applies until the usual response time is known.
	firstPatience = time.Second
)

// peer is what a pool knows about an address.
type peer struct {
	// entries counts those with the address, usable those with a tier, and down those with that status.
	entries, usable, down int
	// expired is set if its only entry has expired.
	expired *entry
	// unready is set while gRPC has no connection to it.
	unready bool
	conduct
}

// conduct is how an address has behaved since its last response.
type conduct struct {
	avoidedUntil        time.Time
	unanswered          int
	firstSent, lastSent time.Time
}

// suspended reports whether an address gets requests only if no other one can.
func (a *peer) suspended(now time.Time, patience time.Duration) bool {
	if a.unready || now.Before(a.avoidedUntil) {
		return true
	}
	return a.unanswered >= stallRequests && now.Sub(a.firstSent) >= patience &&
		now.Sub(a.lastSent) < min(max(a.lastSent.Sub(a.firstSent), avoidFor), maxProbePause)
}

// patience returns how long a response may take.
func (p *Pool) patience() time.Duration {
	if p.usual == 0 {
		return firstPatience
	}
	return p.usual + stallMargin
}

// Connecting records the start of a connection or a request. If the address was unreachable, only this one finds out
// whether it is back.
func (p *Pool) Connecting(address string, now time.Time) {
	if a := p.peers[address]; a != nil && !a.avoidedUntil.IsZero() {
		a.avoidedUntil = now.Add(avoidFor)
	}
}

// Connected records a connection. It is not a response, because the kernel also accepts one for a paused process.
func (p *Pool) Connected(address string) {
	if a := p.peers[address]; a != nil {
		a.avoidedUntil = time.Time{}
	}
}

// Sent records a request. It counts as unanswered until the next response, also after its caller has given up.
func (p *Pool) Sent(address string, now time.Time) {
	if a := p.peers[address]; a != nil {
		if a.unanswered++; a.unanswered == 1 {
			a.firstSent = now
		}
		a.lastSent = now
	}
}

// Withdraw undoes Sent for a request that has failed otherwise than by a timeout or a cancellation.
func (p *Pool) Withdraw(address string) {
	if a := p.peers[address]; a != nil && a.unanswered > 0 {
		a.unanswered--
	}
}

// Responded records the start of a response, and how long that took.
func (p *Pool) Responded(address string, took time.Duration) {
	if a := p.peers[address]; a != nil {
		a.conduct = conduct{}
	}
	if p.usual == 0 {
		p.usual = max(min(took, maxProbePause), 1)
	} else { // a moving average, on which a few slow responses have little effect
		p.usual += (min(took, 2*p.patience()) - p.usual) / 8
	}
}

// Failed records a failed connection, and reports whether the address was reachable before.
func (p *Pool) Failed(address string, now time.Time) bool {
	a := p.peers[address]
	if a == nil {
		return false
	}
	first := a.avoidedUntil.IsZero()
	if a.conduct = (conduct{avoidedUntil: now.Add(avoidFor)}); a.expired != nil {
		p.remove(a.expired)
	}
	return first
}

// SetReady records whether gRPC has a connection to an address.
func (p *Pool) SetReady(address string, ready bool) {
	if a := p.peers[address]; a != nil {
		a.unready, a.conduct = !ready, conduct{}
	}
}
