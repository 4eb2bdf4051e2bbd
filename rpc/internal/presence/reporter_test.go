package presence

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const commitTime = 10 * time.Millisecond

// shards commits batches in commitTime, except in the shard that is down.
type shards struct {
	t                 *testing.T
	down              atomic.Uint64
	committed, failed atomic.Int64
}

func (s *shards) ProposeAll(_ context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome)) {
	if <-time.After(commitTime); len(cmds) > batchSize {
		s.t.Errorf("a batch of %d reports", len(cmds))
	}
	for i := range cmds {
		if shard == s.down.Load() {
			s.failed.Add(1)
			decided([]api.Outcome{{Index: i, Err: api.ErrOutcomeUnknown}})
		} else {
			s.committed.Add(1)
			decided([]api.Outcome{{Index: i, Result: &logv1.Result{}}})
		}
	}
}

func TestReporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shards{t: t}
		r := NewReporter(t.Context(), s, zerolog.Nop())
		defer r.Close()
		report := func(shard uint64, n int) {
			for range n {
				r.Report(api.Namespace{Shard: shard}, &logv1.DetachStream{})
			}
		}
		commits := func(what string, within time.Duration, least, most int64) {
			t.Helper()
			<-time.After(within)
			synctest.Wait()
			if n := s.committed.Swap(0); n < least || n > most {
				t.Errorf("%s: %d reports were committed in %v, want %d to %d", what, n, within, least, most)
			}
		}
		s.down.Store(4)
		report(4, 1)
		report(2, 1)
		commits("beside a shard that is down", commitTime, 1, 1)
		commits("while it is down", 10*time.Second, 0, 0)
		if n := s.failed.Load(); n > 20 {
			t.Errorf("%d attempts in 10 s", n)
		}
		s.down.Store(0)
		commits("after its return", 2*maxPause, 1, 1)

		report(2, 5*batchSize)
		began := time.Now()
		if r.Await(r.Report(api.Namespace{Shard: 2}, nil)); time.Since(began) < 9*commitTime || time.Since(began) > 11*commitTime {
			t.Errorf("a handler behind five batches waited %v", time.Since(began))
		}
		commits("with a waiting handler", time.Second, 5*batchSize+1, 5*batchSize+1)

		s.down.Store(4)
		report(4, 1)
		commits("in a long outage", 2*maxAge, 0, 0)
		s.down.Store(0)
		commits("after a long outage", maxAge, 0, 0)

		report(2, 2*maxQueued)
		commits("a backlog takes half of the time", 20*commitTime, 10*batchSize, 11*batchSize)
		commits("a backlog is bounded", time.Hour, maxQueued-11*batchSize, maxQueued)
	})
}
