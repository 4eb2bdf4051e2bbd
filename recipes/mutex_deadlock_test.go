package recipes_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/model"
)

// tangle is a random wait-for graph of mutexes, shares, multi-locks, upgrades and limits.
type tangle struct {
	*tally
	rand  *rand.Rand
	names int
	holds []*logv1.HoldRef // some have ended
	asks  uint64
}

const tangleSessions = 12

func (g *tangle) request() *storagev1.MutexWaiterRecord {
	g.asks++
	w := &storagev1.MutexWaiterRecord{LeaseId: 1 + g.rand.Int64N(tangleSessions), Ask: g.asks}
	for _, name := range g.rand.Perm(g.names)[:1+g.rand.IntN(4)/3] {
		part := &logv1.LockPart{Name: fmt.Sprint("m", name)}
		if name%2 == 0 && g.rand.IntN(5) > 0 {
			part.Units, part.Room = 1+g.rand.Int64N(2), 2+g.rand.Int64N(4)
			part.Upgradable = part.Units == 1 && g.rand.IntN(3) == 0
		}
		w.Parts = append(w.Parts, part)
	}
	for range min(len(g.holds), g.rand.IntN(3)) {
		w.Keeps = append(w.Keeps, g.hold())
	}
	return w
}

func (g *tangle) hold() *logv1.HoldRef { return g.holds[g.rand.IntN(len(g.holds))].CloneVT() }

// step changes the graph. Rejected commands change nothing, and do not matter.
func (g *tangle) step() {
	w, cmd := g.request(), &logv1.Command{NamespaceId: 1}
	wait := []int64{-1, -1, -1, 60_000}[g.rand.IntN(4)]
	switch n := g.rand.IntN(20); {
	case n == 0:
		g.clock += 300 // sessions expire, and stay in line
		return
	case n == 1:
		g.must("set-mutex-limit name=m%d limit=%d", g.rand.IntN(g.names), g.rand.IntN(5))
		return
	case n == 2 && len(g.holds) > 0:
		cmd.Body = &logv1.Command_ReleaseLocks{ReleaseLocks: &logv1.ReleaseLocks{Holds: []*logv1.HoldRef{g.hold()}}}
	case n < 7 && len(g.holds) > 0:
		cmd.Body = &logv1.Command_ChangeLock{ChangeLock: &logv1.ChangeLock{
			Hold: g.hold(), Alone: true, WaitMs: wait, Ask: w.Ask, Keeps: w.Keeps,
		}}
	default:
		cmd.Body = &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{
			LeaseId: w.LeaseId, Parts: w.Parts, WaitMs: wait, Ask: w.Ask, Keeps: w.Keeps,
		}}
	}
	result, _ := g.state.Apply(cmd, g.clock, 0)
	for i, slot := range result.GetAcquireLocks().GetSlots() {
		g.holds = append(g.holds, &logv1.HoldRef{Name: w.Parts[i].GetName(), Slot: slot, Token: result.GetAcquireLocks().GetToken()})
	}
}

// Guarantee M22: the verdict, the cycle and its text are those of the releases.
func TestDeadlockDetectionMatchesThePlainAlgorithm(t *testing.T) {
	cycles := map[int]int{} // by length
	for seed := range uint64(150) {
		g := &tangle{tally: newTally(t), rand: rand.New(rand.NewPCG(seed, 29)), names: 3 + int(seed%8)}
		g.state.Format = 14 + uint32(seed/8%2)
		g.sessions(1, 2, "500ms")
		g.sessions(3, tangleSessions, "1h")
		for range 50 {
			g.step()
			for range 3 {
				w, tx := g.request(), g.begin()
				at := w.Parts[0].GetName()
				if len(w.Parts) == 1 && g.rand.IntN(6) == 0 {
					w.Parts, w.Upgrades = nil, g.rand.Uint32N(3) // a plain lock, or an upgrade
				}
				got, want := recipes.CheckCircle(tx, at, w), recipes.PlainCheckCircle(tx, at, w)
				if !proto.Equal(got, want) {
					t.Fatalf("seed %d, %v at %s:\n got %v\nwant %v", seed, w, at, got, want)
				}
				cycles[min(len(got.GetCircle()), 3)]++
			}
		}
	}
	for length := range 4 {
		if cycles[length] < 50 {
			t.Errorf("too few cases with a cycle of length %d: %v", length, cycles)
		}
	}
}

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
		measure(t, s, recipes.GrantLease, &logv1.GrantLease{LeaseId: id + 1, TtlMs: 10_000})
	}
	lock := func(name string, lease int64, keeps ...*logv1.HoldRef) (*logv1.HoldRef, cost) {
		result, spent := measure(t, s, recipes.AcquireLocks, &logv1.AcquireLocks{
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
