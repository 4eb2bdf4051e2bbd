package check

import (
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// checkTimers proves that no delay, backoff, claim, time limit, pause, refill, retention, wait, reservation or
// lock-delay ends early, and that each ends within Options.Late, not counting outages.
func checkTimers(b *book, t *tally) {
	quiet := b.silences()
	for i := range b.records {
		r := &b.records[i]
		switch passed := r.Return - r.Call; r.Kind {
		case history.TimerFired:
			if t.checked(i); passed < r.TTL-drift(r.TTL) {
				t.violation([]int{i}, "%s of %v ended within %v", r.Key, r.TTL, passed)
			}
		case history.TimerPending:
			passed -= quiet.between(r.Call, r.Return)
			if t.checked(i); passed > r.TTL+drift(r.TTL)+b.opt.Late {
				t.violation([]int{i}, "%s of %v was still pending after %v, outages not counted", r.Key, r.TTL, passed)
			}
		}
	}
}

// drift returns by how much the log clock may differ from true time within d. It counts whole milliseconds.
func drift(d time.Duration) time.Duration { return d/1000 + 2*time.Millisecond }
