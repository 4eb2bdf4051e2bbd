package test

import (
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/mutex"
)

// chain makes session i hold mutex i and wait for mutex i-1, and returns the tokens. The last one
// does not wait yet, but another session waits for its mutex.
func chain(s *tally, length int) (tokens []int64) {
	s.sessions(1, length+1, "1h")
	tokens = append(tokens, 0)
	for i := 1; i <= length; i++ {
		tokens = append(tokens, s.must("acquire-mutex name=m%d lease=%d", i, i).GetAcquireMutex().GetToken())
		if 1 < i && i < length {
			s.must("%s", nested(i, i-1, tokens))
		}
	}
	s.must("acquire-mutex name=m%d lease=%d wait=forever", length, length+1)
	return tokens
}

func nested(holds, wants int, tokens []int64) string {
	return fmt.Sprintf(`acquire-mutex name=m%d lease=%d wait=forever keeps='name:"m%d" token:%d'`, wants, holds, holds, tokens[holds])
}

func TestDeadlockDetectionIsLinear(t *testing.T) {
	testtier.Slow(t)
	costs := func(size int) (open, closed, semaphore int) {
		s := newTally(t)
		tokens := chain(s, size)
		s.must("%s", nested(size, size-1, tokens))
		open = s.touched
		if refusal := s.try("%s", nested(1, size, tokens)).GetRefusal(); len(refusal.GetCircle()) != size {
			t.Errorf("a cycle of %d waits gets %v", size, refusal.GetDetail())
		}
		closed = s.touched

		// The holders of a semaphore wait for an inner mutex. The caller holds a contended one.
		s = newTally(t)
		s.sessions(1, size+2, "1h")
		s.must("acquire-mutex name=inner lease=%d", size+1)
		for i := range size {
			s.must(`acquire-locks parts='name:"s" units:1 room:%d' lease=%d ask=1`, size, i+1)
			s.must(`acquire-mutex name=inner lease=%d wait=forever keeps='name:"s" slot:%d token:$rev'`, i+1, i)
		}
		outer := s.must("acquire-mutex name=outer lease=%d", size+2).GetAcquireMutex().GetToken()
		s.must("acquire-mutex name=outer lease=%d wait=forever", size+1)
		s.must(`acquire-locks parts='name:"s" units:1 room:%d' lease=%d ask=1 wait=forever keeps='name:"outer" token:%d'`, size, size+2, outer)
		return open, closed, s.touched
	}
	open, closed, semaphore := costs(100)
	open10, closed10, semaphore10 := costs(1000)
	atMost(t, "a lock at the end of a chain", 11, open, open10)
	atMost(t, "a lock that closes a cycle", 11, closed, closed10)
	atMost(t, "a semaphore whose holders wait", 11, semaphore, semaphore10)
	if semaphore10 > 10*1000 {
		t.Errorf("a semaphore with 1,000 waiting holders costs %d records", semaphore10)
	}
}

// Waits with a timeout are no part of the graph, but have to be read to find that out.
func TestDeadlockDetectionStopsReading(t *testing.T) {
	s := &meterState{model: model.New()}
	for id := range int64(3) {
		measure(t, s, lease.GrantLease, &logv1.GrantLease{LeaseId: id + 1, TtlMs: 10_000})
	}
	lock := func(name string, lease int64, keeps ...*logv1.HoldRef) (*logv1.HoldRef, cost) {
		result, spent := measure(t, s, mutex.AcquireLocks, &logv1.AcquireLocks{
			Parts: []*logv1.LockPart{{Name: name}}, LeaseId: lease, Ask: 1, WaitMs: 60_000, Keeps: keeps,
		})
		return &logv1.HoldRef{Name: name, Token: result.GetToken()}, spent
	}
	a, _ := lock("a", 1)
	b, _ := lock("b", 2)
	lock("c", 3)
	lock("b", 3)
	for range 15_000 {
		lock("c", 1, a)
	}
	if _, spent := lock("a", 2, b); spent.Visits < 10_000 || spent.Visits > 10_010 {
		t.Errorf("the request visits %d waiters, want about 10,000", spent.Visits)
	}
}
