package conclave

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
)

// stamp is a moment in this process, by the monotonic clock, which stops while
// the machine is suspended, and by the boot clock, which does not.
type stamp struct {
	monotonic time.Time
	boot      time.Duration // 0 if the system has no such clock
	// cluster is the one whose time counts, if a test makes it pass; 0 if unknown.
	cluster uint64
}

func now() stamp {
	return stamp{monotonic: time.Now(), boot: sinceBoot()}
}

// age returns the time since the moment, by whichever clock shows more.
func (s stamp) age() time.Duration {
	at := time.Now()
	age := at.Sub(s.monotonic)
	if s.boot != 0 {
		age = max(age, recentSinceBoot(at)-s.boot)
	}
	return age + sessions.Passed(s.cluster, s.monotonic)
}

// bootReading is a reading of the boot clock, and the other clocks just before it.
type bootReading struct {
	monotonic  time.Time
	wall, boot time.Duration
}

var lastBoot atomic.Pointer[bootReading]

// recentSinceBoot is sinceBoot without a system call for every check of a hold. It reuses a reading while
// both the monotonic clock and the wall clock, which a suspend advances, are within a millisecond of it.
// So a wrong wall clock only causes another reading. The result can be a millisecond too high, which is safe.
func recentSinceBoot(at time.Time) time.Duration {
	wall := time.Duration(at.UnixNano())
	if last := lastBoot.Load(); last != nil {
		ran := max(at.Sub(last.monotonic), wall-last.wall)
		if ran < time.Millisecond && wall >= last.wall {
			return last.boot + ran
		}
	}
	boot := sinceBoot()
	lastBoot.Store(&bootReading{at, wall, boot})
	return boot
}

// in returns the moment for a grant of a cluster.
func (s stamp) in(cluster uint64) stamp {
	s.cluster = cluster
	return s
}

const (
	// suspendTick is how long after the machine resumes a client notices that at the latest.
	suspendTick = 50 * time.Millisecond
	// minSuspend is the least difference between the clocks that counts as a suspend. It is below
	// the smallest margin.
	minSuspend = 5 * time.Millisecond
)

// suspendWatch reevaluates the deadlines of a client's sessions after the machine was suspended,
// because Go's timers do not count that time. It has one goroutine while there are sessions.
type suspendWatch struct {
	mu       sync.Mutex // protects the fields below
	sessions map[*Session]struct{}
	stop     context.CancelFunc
	since    stamp // when the deadlines were last evaluated
}

// add watches a session until remove is called.
func (w *suspendWatch) add(s *Session) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.sessions) == 0 {
		ctx, stop := context.WithCancel(s.client.ctx)
		w.sessions, w.stop, w.since = make(map[*Session]struct{}), stop, now()
		s.client.start(func() { w.run(ctx) }) // a closed client has ended its sessions
	}
	w.sessions[s] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if delete(w.sessions, s); len(w.sessions) == 0 {
			w.stop()
		}
	}
}

func (w *suspendWatch) run(ctx context.Context) {
	tick := time.NewTicker(suspendTick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		sessions, suspended := w.resumed()
		for _, s := range sessions {
			if s.checkDeadlines(); suspended > s.ttl/10 {
				s.keeper.check() // its timer is late, too
			}
		}
	}
}

// resumed returns the sessions if the machine has been suspended, and for how long.
func (w *suspendWatch) resumed() ([]*Session, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	suspended := w.since.age() - time.Since(w.since.monotonic)
	if suspended < minSuspend {
		return nil, 0
	}
	w.since = now()
	return slices.Collect(maps.Keys(w.sessions)), suspended
}

// checkDeadlines ends the session and its claims if their time has passed, and resets their timers
// otherwise.
func (s *Session) checkDeadlines() {
	s.deadline.ring()
	for _, j := range s.claims.jobs() {
		j.deadline.ring()
		_ = j.ctx.Err() // checks the time limit
	}
}
