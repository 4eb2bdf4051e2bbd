package grant

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// suspendTick is how often a client looks for a suspend if the system does not report it.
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
	since    Stamp // when the deadlines were last evaluated
}

// add watches a session until remove is called.
func (w *suspendWatch) add(s *Session) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.sessions) == 0 {
		ctx, stop := context.WithCancel(s.client.Ctx)
		w.sessions, w.stop, w.since = make(map[*Session]struct{}), stop, Now()
		s.client.Start(func() { w.run(ctx) }) // a closed client has ended its sessions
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
	onClockSteps(ctx, w.check)
	for pause.For(ctx, suspendTick) {
		w.check()
	}
}

func (w *suspendWatch) check() {
	sessions, suspended := w.resumed()
	for _, s := range sessions {
		if s.CheckDeadlines(); suspended > s.TTL/10 {
			s.Keeper.Check() // its timer is late, too
		}
	}
}

// resumed returns the sessions if the machine has been suspended, and for how long.
func (w *suspendWatch) resumed() ([]*Session, time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	suspended := w.since.Age() - time.Since(w.since.monotonic)
	if suspended < minSuspend {
		return nil, 0
	}
	w.since = Now()
	return slices.Collect(maps.Keys(w.sessions)), suspended
}

// CheckDeadlines ends the session and its claims if their time has passed, and resets their timers
// otherwise.
func (s *Session) CheckDeadlines() {
	s.Deadline.Recheck()
	s.checkClaims()
}
