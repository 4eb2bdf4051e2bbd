package leader

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// shard is a Raft and a state whose leadership the test controls.
type shard struct {
	fakeLog
	moves chan term // one reader: Run

	logged atomic.Int64 // the log clock of the last applied entry
	due    atomic.Int64 // when the only timer is due; 0: there is none
}

// term is what Leads returns, until moved is closed.
type term struct {
	number uint64
	moved  chan struct{}
}

func (s *shard) Leads() (uint64, <-chan struct{}) {
	next := <-s.moves
	return next.number, next.moved
}

func (s *shard) Clock() int64              { return s.logged.Load() }
func (s *shard) DueMoved() <-chan struct{} { return nil }
func (s *shard) NextDue() (int64, bool)    { return s.due.Load(), s.due.Load() != 0 }

// The shard has no schedules.
func (s *shard) NextWake() (int64, bool)    { return 0, false }
func (s *shard) WakeMoved() <-chan struct{} { return nil }
func (s *shard) DueSchedules(context.Context, int64) ([]*queryv1.ScheduleInfo, error) {
	return nil, nil
}

func (s *shard) DueNamespaces(clock int64) []uint32 {
	if due, ok := s.NextDue(); !ok || due > clock {
		return nil
	}
	return []uint32{3}
}

func newShard(t *testing.T) *shard {
	s := &shard{fakeLog: fakeLog{t: t, proposed: make(chan entry.Entry, 10)}, moves: make(chan term)}
	s.logged.Store(7000)
	s.Leader = New(s, s, Config{Node: "a", MaxOps: 10, MaxBytes: 1 << 20})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		close(s.moves)
		running.Wait()
	})
	return s
}

// elect makes the replica lead a term and answers its claim.
func (s *shard) elect(number uint64) (moved chan struct{}) {
	s.t.Helper()
	moved = make(chan struct{})
	s.moves <- term{number, moved}
	e := <-s.proposed
	claim := e.Commands[0].GetClaimEpoch()
	if claim.GetEpoch() != number || claim.GetNode() != "a" || e.Header.GetClockMs() != s.Clock() {
		s.t.Errorf("the claim of term %d is %v", number, e)
	}
	s.logged.Store(8000)
	s.Applied(e.Header.GetBatchId(), []*logv1.Result{{Body: &logv1.Result_ClaimEpoch{
		ClaimEpoch: &logv1.ClaimEpochResult{Epoch: number, ClockMs: 8000},
	}}})
	return moved
}

// A replica accepts commands exactly while it leads, and its clock continues from the
// log's. Promise T1
func TestTermsOfALeader(t *testing.T) {
	s := newShard(t)
	for number := range uint64(3) {
		moved := s.elect(number + 1)
		pending := s.must(1)
		e := <-s.proposed
		if clock := e.Header.GetClockMs(); e.Header.GetEpoch() != number+1 || clock < 8000 || clock > 8000+time.Minute.Milliseconds() {
			t.Errorf("the header in term %d is %v", number+1, e.Header)
		}
		s.apply(e)
		s.wantResult(pending[0], 1)
		close(moved)
		s.moves <- term{0, closed}
		s.moves <- term{0, closed} // it has heard that it does not lead
		if _, err := s.Submit(nil, [][]byte{numberedCommand(2, 1)}, nil); !errors.Is(err, ErrNotApplied) {
			t.Errorf("submit without leading: %v", err)
		}
	}
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// expired applies the next entry, which must expire timers, and returns its clock.
func (s *shard) expired(fired int32) (clock int64) {
	s.t.Helper()
	e := <-s.proposed
	if e.Commands[0].GetExpireTimers() == nil || e.Commands[0].GetNamespaceId() != 3 {
		s.t.Errorf("the leader proposed %v", e)
	}
	s.logged.Store(e.Header.GetClockMs())
	s.Applied(e.Header.GetBatchId(), []*logv1.Result{{Body: &logv1.Result_ExpireTimers{
		ExpireTimers: &logv1.ExpireTimersResult{Fired: fired},
	}}})
	return e.Header.GetClockMs()
}

// Timers expire when the log clock reaches them. Until then the log's clock is updated
// every second, so that a failover loses no more than that. Promise T3
func TestTimersExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		s.due.Store(12500)
		defer close(s.elect(1))
		for _, want := range []int64{9000, 10000, 11000} {
			if clock := s.expired(0); clock != want {
				t.Errorf("the log heard of the time at %d, want %d", clock, want)
			}
		}
		s.AdvanceClock(time.Second)
		for _, want := range []int64{12000, 12500} {
			if clock := s.expired(1); clock != want {
				t.Errorf("timers expired at %d, want %d", clock, want)
			}
		}
	})
}

// Other commands get their turn between the steps of a compaction, and no lease ends later for it (promise T3).
func TestCompactionPausesBetweenSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		s.config.NextLeaseDue = func() (int64, bool) { return 8012, true }
		s.due.Store(1) // always due
		defer close(s.elect(1))
		for _, want := range []int64{8000, 8005, 8010, 8012} {
			if clock := s.expired(1); clock != want {
				t.Errorf("a step at %d, want %d", clock, want)
			}
		}
		s.due.Store(0)
	})
}

// A lease that is granted within a millisecond does not end before its time, by any fraction.
// Promise T3
func TestNoTimerIsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShard(t)
		s.due.Store(8501)
		defer close(s.elect(1))
		<-time.After(900 * time.Microsecond)
		granted := time.Now()
		s.must(1)
		e := <-s.proposed
		s.apply(e)
		ttl := time.Duration(s.due.Load()-e.Header.GetClockMs()) * time.Millisecond
		s.expired(1)
		if took := time.Since(granted); took < ttl || took > ttl+time.Millisecond {
			t.Errorf("%v took %v", ttl, took)
		}
	})
}

// Promise T3: an entry in the last millisecond of a lease does not end it early.
func TestStampWaitsForALeaseDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shard{}
		l, began := New(s, s, Config{NextLeaseDue: s.NextDue}), time.Now()
		l.clock.start(0)
		s.due.Store(100)
		for _, step := range []struct {
			at, returns time.Duration
			stamp       int64
		}{{98200 * time.Microsecond, 98200 * time.Microsecond, 99}, {99200 * time.Microsecond, 100 * time.Millisecond, 100}} {
			<-time.After(step.at - time.Since(began))
			if stamp := l.stamp(newBatch()); stamp != step.stamp || time.Since(began) != step.returns {
				t.Errorf("at %v: stamp %d at %v, want %d at %v", step.at, stamp, time.Since(began), step.stamp, step.returns)
			}
		}
	})
}
