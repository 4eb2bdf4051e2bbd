package leader

import (
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// gather lets an entry wait for the callers of the one before. Whoever works in a loop sends its next
// command as soon as it has an answer. Without waiting, callers would split into groups that take
// turns: each would wait for the entry of the others before its own.
//
// An entry waits only if there is another caller, and never longer than the last one took. If callers
// do not come back, the next entries do not wait, twice as many after each vain wait.
type gather struct {
	// wanted is how many commands the next entry waits for, 0 if it does not wait.
	wanted int
	// vain counts the last waits in vain, and skip the entries that do not wait because of them.
	vain, skip int
	// waited is set once an entry has waited.
	waited bool
	// until is when the wait ends.
	until time.Time
	timer *time.Timer
}

const (
	// longestGather bounds the wait on slow disks.
	longestGather = time.Millisecond
	// mostVain bounds the entries that do not wait, 1<<mostVain.
	mostVain = 10
)

// begin begins to wait after an entry that took so long, and after which so many callers are back soon,
// while commands are queued. late is called when the wait may be over.
func (g *gather) begin(back, queued int, took time.Duration, late func()) {
	g.wanted, g.waited = 0, false
	if back == 0 || back+queued < 2 {
		return
	}
	if g.skip > 0 {
		g.skip--
		return
	}
	g.wanted = queued + back - back/8 // a few may be late
	atMost := min(took, longestGather)
	g.until = time.Now().Add(atMost)
	if g.timer == nil {
		g.timer = time.AfterFunc(atMost, late)
	} else {
		g.timer.Reset(atMost)
	}
}

// waits reports whether an entry with so many commands should wait for more.
func (g *gather) waits(queued int) bool {
	if g.wanted == 0 {
		return false
	}
	if queued < g.wanted {
		g.waited = true
		return true
	}
	g.timer.Stop()
	if g.wanted = 0; g.waited { // else it says nothing about those who come back
		g.vain = 0
	}
	return false
}

// end ends a wait whose time is over.
func (g *gather) end() {
	if g.wanted == 0 || time.Now().Before(g.until) {
		return // it has ended at the same moment, or is already another one
	}
	g.vain = min(g.vain+1, mostVain)
	g.wanted, g.skip = 0, 1<<g.vain
}

// callers returns how many callers go on after an entry with these results. A caller that joined a wait
// queue does not, but a waiter that gets what another one has released does.
func callers(results []*logv1.Result) int {
	n := len(results)
	for _, result := range results {
		switch body := result.GetBody().(type) {
		case *logv1.Result_AcquireMutex:
			n -= waiting(body.AcquireMutex)
		case *logv1.Result_AcquireLocks:
			n -= waiting(body.AcquireLocks)
		case *logv1.Result_Campaign:
			n -= waiting(body.Campaign)
		case *logv1.Result_ClaimJobs:
			n -= waiting(body.ClaimJobs)
		case *logv1.Result_ChangeLock:
			n -= waiting(body.ChangeLock)
		case *logv1.Result_AwaitCounter:
			n -= waiting(body.AwaitCounter)
		case *logv1.Result_EnterBarrier:
			n -= waiting(body.EnterBarrier)
		case *logv1.Result_LeaveBarrier:
			n -= waiting(body.LeaveBarrier)
		case *logv1.Result_ReleaseMutex:
			n += int(min(1, body.ReleaseMutex.GetNextToken()))
		case *logv1.Result_Resign:
			n += int(min(1, body.Resign.GetNextTerm()))
		}
	}
	return n
}

// waiting returns 1 for the answer to a caller who waits, else 0.
func waiting(answer interface{ GetTicket() int64 }) int { return int(min(1, answer.GetTicket())) }
