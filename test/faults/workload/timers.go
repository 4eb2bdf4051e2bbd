package workload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/script"
)

// timer is something that the server ends after a given time.
type timer struct {
	// name begins with the ID of its guarantee, if it has one.
	name string
	// start prepares a timer of the length t.length, which it may change, starts it with t.during, and returns a linearizable read
	// of whether it is still pending.
	start func(t *timing) (pending func() bool)
	// longest is its limit, if an idle phase can exceed that.
	longest time.Duration
}

// timing is one measurement of a timer. It is a script, which any error ends.
type timing struct {
	*client
	script.Checks
	ctx    context.Context
	name   string // of its queue or mutex
	length time.Duration
	// The timer started between earliest and latest.
	earliest, latest time.Duration
	sessions         []*conclave.Session
	waiters          sync.WaitGroup
}

// timingOvertime is how much longer than its timer a measurement may take.
const timingOvertime = 12 * time.Second

// timers measures delays, backoffs, time limits, retentions and lock-delays, for checkTimers.
func timers(l *Load) finish {
	const clients = 8
	next := atomic.Int64{}
	next.Store(l.rng(history.Timers, -1).Int64N(int64(len(allTimers))))
	l.spawn(history.Timers, mix{clients: clients, rate: 50}, func(c *client) {
		length := c.between(700*time.Millisecond, 2500*time.Millisecond).Truncate(20 * time.Millisecond)
		c.count(c.measure(allTimers[int(next.Add(1))%len(allTimers)], length))
	})
	return nil
}

// measure starts a timer, and records when it was last seen pending and when it was first seen to have fired.
func (c *client) measure(what timer, length time.Duration) error {
	ctx, cancel := context.WithTimeout(c.load.life, length+length/100+timingOvertime)
	t := &timing{client: c, ctx: ctx, name: "timers/" + c.load.value(), length: length}
	defer t.cleanUp(cancel)
	record := func(kind history.Kind, from, to time.Duration) {
		r := c.begin(kind)
		r.Key, r.Value, r.TTL, r.Call, r.Return = what.name, t.name, t.length, from, to
		c.load.history.Add(r)
	}
	var seen time.Duration
	err := script.Run(func() {
		pending := what.start(t)
		for asked := c.load.history.Now(); pending(); asked = c.load.history.Now() {
			seen = asked
			pause.For(ctx, max((t.earliest+t.length-asked).Abs()/2, c.between(20*time.Millisecond, 200*time.Millisecond)))
		}
		record(history.TimerFired, t.earliest, c.load.history.Now())
	})
	if failure, ok := errors.AsType[*script.Failure](err); ok && failure.Guarantee != "" && ctx.Err() == nil && !c.excused(err) {
		c.complain("%s: %v", what.name, err)
	}
	if seen > 0 {
		record(history.TimerPending, t.latest, seen)
	}
	return err
}

// during makes the call that starts the timer.
func (t *timing) during(call func() error) {
	t.earliest = t.load.history.Now()
	t.OK(call())
	t.latest = t.load.history.Now()
}

// session opens a session that lasts until the end of the measurement, unless opts shorten its TTL.
func (t *timing) session(opts ...conclave.SessionOption) *conclave.Session {
	s := must(t.sdk.NewSession(t.ctx, append([]conclave.SessionOption{conclave.WithTTL(2 * time.Minute)}, opts...)...))
	t.sessions = append(t.sessions, s)
	return s
}

// cleanUp removes what it can. No later measurement meets the rest.
func (t *timing) cleanUp(cancel context.CancelFunc) {
	cancel()
	t.waiters.Wait()
	t.count(t.within(func(ctx context.Context) (err error) {
		for _, s := range t.sessions {
			err = errors.Join(err, s.Close(ctx))
		}
		if _, deleteErr := t.queue().Delete(ctx, "measured"); !errors.Is(deleteErr, conclave.ErrQueueNotFound) {
			err = errors.Join(err, deleteErr)
		}
		return err
	}))
}
