package conclave

import (
	"context"
	"time"
)

// outage is a period in which both presence streams of a session are broken.
type outage struct {
	since   stamp
	grace   time.Duration
	expired func() error // replaces that of the deadline
}

// left returns the time until hold-until (rule 7).
func (o *outage) left() time.Duration { return o.grace*3/4 - o.since.age() }

// timeToStop returns how long code may still run (rule 9).
func (o *outage) timeToStop() time.Duration { return o.grace*7/8 - o.since.age() }

// final reports whether no attachment can end the outage any more. o may be nil.
func (o *outage) final() bool { return o != nil && o.left() <= 0 }

// disconnect limits hold-until, also after stop, because both streams have been broken since a moment.
func (d *deadline) disconnect(since stamp, grace time.Duration, expired func() error) {
	d.mu.Lock()
	d.outage = &outage{since.in(d.sent.cluster), grace, expired}
	d.mu.Unlock()
	d.ring()
}

// reconnect lifts that limit. It returns false if hold-until has passed.
func (d *deadline) reconnect() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.leftLocked() <= 0 {
		return false
	}
	d.outage = nil // the timer fires early, and is set again
	d.reconnects++
	return true
}

// watchOutages returns a function that reports whether both streams were broken at some time since this call.
func (d *deadline) watchOutages() func() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.reconnects
	return func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.outage != nil || d.reconnects != before
	}
}

// streamsNeeded returns the time until the margin after hold-until has passed, or an outage is final.
func (d *deadline) streamsNeeded() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.ttl - d.sent.age()
	if d.outage != nil {
		left = min(left, d.outage.left())
	}
	return left
}

// exitTimeout returns how long an exit may wait for its message after the time to stop.
func (s *Session) exitTimeout() time.Duration {
	timeout := slack(s.ttl) / 4
	if s.presence == nil {
		return timeout
	}
	if broken := s.deadline.watchOutages(); broken() {
		return min(timeout, s.presence.grace/16)
	}
	return min(timeout, s.presence.grace/2) // the streams may break meanwhile
}

// shortenTimeToStop applies an outage to the blocks that were signaled before it (rule 9).
func (s *Session) shortenTimeToStop() {
	for _, b := range s.blocks.list() {
		if b.signal.Err() != nil {
			b.signaled(context.Cause(b.signal))
		}
	}
}
