package workload

import (
	"cmp"
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
)

// idleProbeEvery is probeEvery while nothing disturbs the cluster.
const idleProbeEvery = 10 * time.Second

// Idle leaves a healthy cluster almost alone for about d, after previous has finished. Each timer runs once, for a
// large part of that time, and a hold, its waiters and a watch must outlast it. It returns a finished load.
func Idle(ctx context.Context, previous *Load, d time.Duration) (*Load, error) {
	cfg := previous.cfg
	cfg.Previous, cfg.idle = previous, true
	l, err := Start(ctx, cfg)
	if err != nil {
		return previous, err
	}
	l.watchers.Go(func() { l.probeServing(idleProbeEvery) })
	for i, c := range l.hire(history.Timers, mix{clients: len(allTimers) + 1}) {
		what, length := timer{name: "R4: a long wait", start: longWait}, d
		if i < len(allTimers) {
			what = allTimers[i]
			length = min(c.between(d/4, d), cmp.Or(what.longest, d)).Truncate(time.Second)
		}
		l.clients.Go(func() {
			if err := c.measure(what, length); err != nil {
				c.complain("%s failed in an idle cluster: %v", what.name, err)
			}
		})
	}
	l.clients.Wait()
	return l, l.Finish(ctx)
}

// longWait keeps a hold, two waiters and a silent watch for t.length, and then requires that all of them still work.
func longWait(t *timing) func() bool {
	t.earliest = t.load.history.Now()
	hold := must(t.session().Mutex(t.name).Lock(t.ctx))
	first := t.session()
	granted := t.wait(first.Mutex(t.name))
	second := t.session().Mutex(t.name)
	later, watched := make(chan error, 1), make(chan error, 1)
	t.waiters.Go(func() { later <- errOf(second.Lock(t.ctx)) })
	t.waiters.Go(func() {
		for _, err := range t.sdk.Watch(t.ctx, t.name) {
			watched <- err
			return
		}
	})
	pause.For(t.ctx, t.length)

	t.Accepted("T5", "the release of an old hold", hold.Unlock(t.ctx))
	t.Accepted("R4", "the first wait", <-granted)
	t.Require("R4", len(later) == 0, "the second wait ended before its turn")
	t.OK(first.Close(t.ctx))
	t.Accepted("R4", "the second wait", <-later)
	r := t.begin(history.Txn)
	r.Then = []history.Op{put(t.name, t.load.value())}
	err := t.ask(t.ctx, &r)
	t.changed(&r, err)
	t.OK(err)
	t.Accepted("D4", "the silent watch", <-watched)
	return func() bool { return false }
}
