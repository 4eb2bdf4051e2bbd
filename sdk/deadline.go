package conclave

import (
	"context"
	"sync"
	"time"
)

// margin returns how long before the service's own deadline a hold ends here. It covers clock
// drift, and the time for the holder to notice the loss and to stop, which may take up to grace.
// Above a TTL of 90 s, it grows with the drift.
func margin(ttl, grace time.Duration) time.Duration {
	return max(min(ttl/10, time.Second), min(grace, ttl/4)) + max(0, drift(ttl)-900*time.Millisecond)
}

// drift returns how far clocks whose rates differ by 1 % diverge within a TTL.
func drift(ttl time.Duration) time.Duration { return ttl / 100 }

// slack returns the part of the default margin that remains after the drift.
func slack(ttl time.Duration) time.Duration { return margin(ttl, 0) - drift(ttl) }

// deadline cancels a context at hold-until (promise T5): the send time of the
// last acknowledged renewal, plus TTL, minus margin. A timer does so even if no
// packet arrives, and the context's Err method checks the clock, in case this
// process was stopped and the timer has not fired yet.
type deadline struct {
	expired func() error // returns the cause; it runs under mu, and must not block
	cancel  context.CancelCauseFunc
	grace   time.Duration // see margin

	mu    sync.Mutex // protects the fields below
	sent  stamp
	ttl   time.Duration
	span  time.Duration // between sent and hold-until
	ended bool
	timer *time.Timer
	// outage is set while both presence streams are broken. reconnects counts the earlier ones.
	outage     *outage
	reconnects int
}

// newDeadline starts the deadline of a grant that was requested at sent. It
// returns a child of parent that is canceled at hold-until.
func newDeadline(parent context.Context, sent stamp, ttl, grace time.Duration, expired func() error) (*deadline, context.Context) {
	ctx, cancel := context.WithCancelCause(parent)
	d := &deadline{expired: expired, cancel: cancel, grace: grace, sent: sent, ttl: ttl, span: ttl - margin(ttl, grace)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer = time.AfterFunc(d.leftLocked(), d.ring)
	return d, &liveContext{ctx, func() {
		_ = parent.Err() // cancels ctx, too, if the parent has expired
		d.passed()
	}}
}

// now returns the time at which a renewal is sent, for extend.
func (d *deadline) now() stamp {
	d.mu.Lock()
	defer d.mu.Unlock()
	return now().in(d.sent.cluster)
}

// extend moves the deadline after an acknowledged renewal. It returns false if
// hold-until has already passed: the context stays canceled, whatever the service
// says later.
func (d *deadline) extend(sent stamp, ttl time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.endLocked() {
		return false
	}
	if sent.age() > d.sent.age() {
		return true // a later one was acknowledged first
	}
	d.sent, d.ttl, d.span = sent, ttl, ttl-margin(ttl, d.grace)
	if d.endLocked() {
		return false
	}
	d.timer.Reset(d.leftLocked())
	return true
}

// passed reports whether hold-until has passed, and cancels the context if so.
func (d *deadline) passed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.endLocked()
}

// left returns the time until hold-until.
func (d *deadline) left() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return 0
	}
	return max(0, d.leftLocked())
}

// lapsed reports whether hold-until has passed, also after stop.
func (d *deadline) lapsed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leftLocked() <= 0
}

// timeToStop returns how long code may still run. It gets all of the margin but the drift and half of the
// slack, from hold-until, or from now if the service has ended its grant.
func (d *deadline) timeToStop(ended bool) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.span - d.sent.age()
	if ended {
		left = min(left, 0)
	}
	left += d.ttl - d.span - drift(d.ttl) - slack(d.ttl)/2
	if d.outage.final() {
		left = min(left, d.outage.timeToStop())
	}
	return left
}

// stop cancels the context early.
func (d *deadline) stop(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = true
	d.timer.Stop()
	d.cancel(cause)
}

// ring runs when the timer fires. That may be early: the deadline was moved
// meanwhile, or the clocks disagree about the age of the renewal. It also runs when a
// test has made time pass.
func (d *deadline) ring() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.endLocked() {
		d.timer.Reset(d.leftLocked())
	}
}

func (d *deadline) leftLocked() time.Duration {
	left := d.span - d.sent.age()
	if d.outage != nil {
		left = min(left, d.outage.left())
	}
	return left
}

func (d *deadline) endLocked() bool {
	if d.ended {
		return true
	}
	if d.leftLocked() > 0 {
		return false
	}
	d.ended = true
	d.timer.Stop()
	if d.outage.final() {
		d.expired = d.outage.expired
	}
	d.cancel(d.expired())
	return true
}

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
