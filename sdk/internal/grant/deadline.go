package grant

import (
	"context"
	"sync"
	"time"
)

// Margin returns how long before the service's own deadline a hold ends here. It covers clock
// drift, and the time for the holder to notice the loss and to stop, which may take up to grace.
// Above a TTL of 90 s, it grows with the drift.
func Margin(ttl, grace time.Duration) time.Duration {
	return max(min(ttl/10, time.Second), min(grace, ttl/4)) + max(0, drift(ttl)-900*time.Millisecond)
}

// drift returns how far clocks whose rates differ by 1 % diverge within a TTL.
func drift(ttl time.Duration) time.Duration { return ttl / 100 }

// slack returns the part of the default margin that remains after the drift.
func slack(ttl time.Duration) time.Duration { return Margin(ttl, 0) - drift(ttl) }

// Deadline cancels a context at hold-until (promise T5): the send time of the
// last acknowledged renewal, plus TTL, minus margin. A timer does so even if no
// packet arrives, and the context's Err method checks the clock, in case this
// process was stopped and the timer has not fired yet.
type Deadline struct {
	expired func() error // returns the cause; it runs under mu, and must not block
	cancel  context.CancelCauseFunc
	Grace   time.Duration // see Margin

	mu    sync.Mutex // protects the fields below
	sent  Stamp
	ttl   time.Duration
	span  time.Duration // between sent and hold-until
	ended bool
	timer *time.Timer
	// outage is set while both presence streams are broken. reconnects counts the earlier ones.
	outage     *outage
	reconnects int
}

// NewDeadline starts the deadline of a grant that was requested at sent. It
// returns a child of parent that is canceled at hold-until.
func NewDeadline(parent context.Context, sent Stamp, ttl, grace time.Duration, expired func() error) (*Deadline, context.Context) {
	ctx, cancel := context.WithCancelCause(parent)
	d := &Deadline{expired: expired, cancel: cancel, Grace: grace, sent: sent, ttl: ttl, span: ttl - Margin(ttl, grace)}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer = time.AfterFunc(d.leftLocked(), d.Recheck)
	return d, &liveContext{ctx, func() {
		_ = parent.Err() // cancels ctx, too, if the parent has expired
		d.Passed()
	}}
}

// Now returns the time at which a renewal is sent, for Extend.
func (d *Deadline) Now() Stamp {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Now().in(d.sent.Cluster)
}

// Extend moves the deadline after an acknowledged renewal. It returns false if
// hold-until has already passed: the context stays canceled, whatever the service
// says later.
func (d *Deadline) Extend(sent Stamp, ttl time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.endLocked() {
		return false
	}
	if sent.Age() > d.sent.Age() {
		return true // a later one was acknowledged first
	}
	d.sent, d.ttl, d.span = sent, ttl, ttl-Margin(ttl, d.Grace)
	if d.endLocked() {
		return false
	}
	d.timer.Reset(d.leftLocked())
	return true
}

// Passed reports whether hold-until has passed, and cancels the context if so.
func (d *Deadline) Passed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.endLocked()
}

// Left returns the time until hold-until.
func (d *Deadline) Left() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return 0
	}
	return max(0, d.leftLocked())
}

// Lapsed reports whether hold-until has passed, also after Stop.
func (d *Deadline) Lapsed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leftLocked() <= 0
}

// timeToStop returns how long code may still run. It gets all of the margin but the drift and half of the
// slack, from hold-until, or from now if the service has ended its grant.
func (d *Deadline) timeToStop(ended bool) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.span - d.sent.Age()
	if ended {
		left = min(left, 0)
	}
	left += d.ttl - d.span - drift(d.ttl) - slack(d.ttl)/2
	if d.outage.final() {
		left = min(left, d.outage.timeToStop())
	}
	return left
}

// Stop cancels the context early.
func (d *Deadline) Stop(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = true
	d.timer.Stop()
	d.cancel(cause)
}

// Recheck ends the context if the deadline has passed, and otherwise restarts the timer. The timer
// may fire early: the deadline was moved meanwhile, or the clocks disagree about the age of the
// renewal. Recheck also runs after a suspend, and when a test has made time pass.
func (d *Deadline) Recheck() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.endLocked() {
		d.timer.Reset(d.leftLocked())
	}
}

func (d *Deadline) leftLocked() time.Duration {
	left := d.span - d.sent.Age()
	if d.outage != nil {
		left = min(left, d.outage.left())
	}
	return left
}

func (d *Deadline) endLocked() bool {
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
	since   Stamp
	grace   time.Duration
	expired func() error // replaces that of the deadline
}

// left returns the time until hold-until (rule 7).
func (o *outage) left() time.Duration { return o.grace*3/4 - o.since.Age() }

// timeToStop returns how long code may still run (rule 9).
func (o *outage) timeToStop() time.Duration { return o.grace*7/8 - o.since.Age() }

// final reports whether no attachment can end the outage any more. o may be nil.
func (o *outage) final() bool { return o != nil && o.left() <= 0 }

// disconnect limits hold-until, also after Stop, because both streams have been broken since a moment.
func (d *Deadline) disconnect(since Stamp, grace time.Duration, expired func() error) {
	d.mu.Lock()
	d.outage = &outage{since.in(d.sent.Cluster), grace, expired}
	d.mu.Unlock()
	d.Recheck()
}

// reconnect lifts that limit. It returns false if hold-until has passed.
func (d *Deadline) reconnect() bool {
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
func (d *Deadline) watchOutages() func() bool {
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
func (d *Deadline) streamsNeeded() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := d.ttl - d.sent.Age()
	if d.outage != nil {
		left = min(left, d.outage.left())
	}
	return left
}
