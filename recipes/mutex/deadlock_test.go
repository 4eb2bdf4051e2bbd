package mutex_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/mutex"
)

// tangle is a random wait-for graph of mutexes, shares, multi-locks, upgrades and limits.
type tangle struct {
	state *model.State
	clock core.Clock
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
		cmd.Body = &logv1.Command_SetMutexLimit{SetMutexLimit: &logv1.SetMutexLimit{Name: fmt.Sprint("m", g.rand.IntN(g.names)), Limit: int64(g.rand.IntN(5))}}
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
		g := &tangle{state: model.New(), rand: rand.New(rand.NewPCG(seed, 29)), names: 3 + int(seed%8)}
		g.state.Format = 14 + uint32(seed/8%2)
		for id := int64(1); id <= tangleSessions; id++ {
			grant := &logv1.GrantLease{LeaseId: id, TtlMs: 3_600_000}
			if id <= 2 {
				grant.TtlMs = 500
			}
			g.state.Apply(&logv1.Command{NamespaceId: 1, Body: &logv1.Command_GrantLease{GrantLease: grant}}, 0, 0)
		}
		for range 50 {
			g.step()
			for range 3 {
				w, tx := g.request(), g.state.Begin(1, g.clock, int64(g.clock))
				at := w.Parts[0].GetName()
				if len(w.Parts) == 1 && g.rand.IntN(6) == 0 {
					w.Parts, w.Upgrades = nil, g.rand.Uint32N(3) // a plain lock, or an upgrade
				}
				got, want := mutex.CheckCircle(tx, at, w), mutex.PlainCheckCircle(tx, at, w)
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
