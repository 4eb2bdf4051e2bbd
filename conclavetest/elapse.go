package conclavetest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
)

func init() { sessions.Follow() }

const (
	// spare is how long a living session may take to renew.
	spare = 3 * time.Second
	// renewTimeout is when a session counts as cut off, unless the test has cut it off.
	renewTimeout = 10 * time.Second
)

// Elapse makes d pass at once, for the server and for the SDK's sessions in this process,
// and returns when everything that is due then has happened. Living sessions renew all the
// while and keep what they hold, and what they get meanwhile. The leases of others end: those
// of sessions that were detached, are cut off or belong to another process. Delayed jobs
// become ready, waits time out, and schedules make a job for each of their times.
//
// Each renewal takes a write, so with sessions of 10 s an hour takes some seconds, and less
// with a longer TTL and longer claims. Go's own clock and timers stay as they are.
func (s *Server) Elapse(t testing.TB, d time.Duration) {
	t.Helper()
	s.cluster.elapsing.Lock()
	defer s.cluster.elapsing.Unlock()
	silent := make(map[sessions.Session]bool)
	lives := func(session sessions.Session) bool {
		return !silent[session] && s.cluster.reaches(session.Endpoints())
	}
	stuck := false // a session that somebody asks for does not begin
	for d > 0 {
		step := d
		err := sessions.Pass(s.cluster.id, func(all []sessions.Session) time.Duration {
			for _, session := range all {
				left := session.Left()
				if lives(session) {
					left -= min(left/2, spare)
				}
				step = min(step, max(left, time.Millisecond))
			}
			return step
		}, func() error {
			ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
			defer cancel()
			return s.cluster.clock.Elapse(ctx, step)
		})
		if err != nil {
			t.Fatalf("conclavetest: %v", err)
		}
		living := slices.DeleteFunc(sessions.Of(s.cluster.id), func(s sessions.Session) bool { return !lives(s) })
		for _, session := range renew(living) {
			silent[session] = true
		}
		if !stuck {
			stuck = !opened(s.cluster)
		}
		d -= step
	}
}

// renew renews sessions and returns those that get no answer.
func renew(living []sessions.Session) (silent []sessions.Session) {
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	errs := make([]error, len(living))
	var all sync.WaitGroup
	for i, session := range living {
		all.Go(func() { errs[i] = session.Renew(ctx) })
	}
	all.Wait()
	for i, err := range errs {
		if err != nil {
			silent = append(silent, living[i])
		}
	}
	return silent
}

// opened waits for the sessions that begin, and reports whether they have: if time passed
// again and again while somebody asks for one, it would always be too old.
func opened(c *cluster) bool {
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	return sessions.Opened(ctx, c.serves) == nil
}
