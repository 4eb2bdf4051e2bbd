package test

import (
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Guarantee M15: holders of semaphores ask for more slots, among writers and multi-locks.
func TestRandomWalkOfNestedShares(t *testing.T) {
	testtier.Full(t)
	checkReach(t, walk(t, func(w *walker) *logv1.Command {
		w.checkNoSharerFits()
		return w.sharerCommand()
	}), []string{"TICKET_OUTCOME_GRANTED", "kept"})
}

// sharerCommand is lockCommand with many more nested requests and writers.
func (w *walker) sharerCommand() *logv1.Command {
	lease, name := w.rand.Int64N(walkSessions)+1, string(rune('a'+w.rand.IntN(5)/2))
	cmd, holds := &logv1.Command{NamespaceId: uint32(walkNamespace)}, w.holds(0)
	switch kind := w.rand.IntN(12); {
	case !w.alive(lease):
		cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 4000 + w.rand.Int64N(9000)}}
	case kind < 4:
		request := &logv1.AcquireLocks{LeaseId: lease, Ask: w.rand.Uint64N(40) + 1, WaitMs: w.rand.Int64N(2) * 1000}
		if len(holds) > 0 && w.rand.IntN(3) > 0 {
			name, request.Keeps, request.WaitMs = holds[0].GetName(), holds[:1], 4000
			if share := w.shares()[slotOf{name, holds[0].GetSlot()}]; share != nil {
				request.LeaseId = share.LeaseId
			}
		}
		request.Parts = []*logv1.LockPart{{Name: name, Units: 1, Room: 2 + w.rand.Int64N(3), Upgradable: w.rand.IntN(4) == 0}}
		if other := string(rune('a' + w.rand.IntN(3))); other != name && w.rand.IntN(2) == 0 {
			request.Parts = append(request.Parts, &logv1.LockPart{Name: other, Units: w.rand.Int64N(2)})
		}
		cmd.Body = &logv1.Command_AcquireLocks{AcquireLocks: request}
	case kind == 4:
		cmd.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: name, LeaseId: lease, WaitMs: 2000}}
	case kind < 7 && len(holds) > 0:
		cmd.Body = &logv1.Command_ReleaseLocks{ReleaseLocks: &logv1.ReleaseLocks{Holds: holds[:1]}}
	default:
		return w.lockCommand()
	}
	return cmd
}

// checkNoSharerFits fails if a request for one mutex keeps a share of it, fits, and still waits.
// The manual promises that only if fewer than 10 such requests are ahead of it.
func (w *walker) checkNoSharerFits() {
	shares, ahead := w.shares(), map[string]int{}
	for _, record := range w.state.Records(walkNamespace, keys.MutexWaiter) {
		var waiter storagev1.MutexWaiterRecord
		w.decode(record, &waiter)
		name, _, _ := keys.ReadName(record.Key[keys.HeaderLen:])
		if !slices.ContainsFunc(waiter.Keeps, func(kept *logv1.HoldRef) bool { return kept.Name == name }) {
			continue
		}
		if ahead[name]++; ahead[name] > 10 || len(waiter.Parts) != 1 || !w.alive(waiter.LeaseId) {
			continue
		}
		part := waiter.Parts[0]
		m := w.mutex(part.Name)
		used := m.Used + part.Units
		fits := part.Units > 0 && m.DelayedUntilMs == 0 && (part.Room == 0 || used <= part.Room) && (!m.Limited || used <= m.Limit) &&
			(!part.Upgradable || m.Upgradable == 0)
		for _, kept := range waiter.Keeps {
			if fits && kept.Name == part.Name && shares[slotOf{kept.Name, kept.Slot}].GetToken() == kept.Token {
				w.Fatalf("%v fits %v, but waits", &waiter, m)
			}
		}
	}
}

// Each of the session's shares is handed over, while as many nested requests wait that do not fit.
func TestHandoversExamineFewSharers(t *testing.T) {
	const n, acquire = 1000, `acquire-locks parts='name:"s" units:1 room:%d' lease=%d ask=%d`
	s := newTally(t)
	s.sessions(1, n+1, "1h")
	var kept []*logv1.AcquireLocksResult
	for i := 1; i <= n; i++ {
		kept = append(kept, s.must(acquire, 2*n, i, 1).GetAcquireLocks())
		s.must(acquire, 2*n, n+1, i)
	}
	for i, hold := range kept {
		s.must(acquire+` wait=1h keeps='name:"s" token:%d slot:%d'`, n, i+1, 2, hold.GetToken(), hold.GetSlots()[0])
	}
	if s.must("revoke-lease id=%d", n+1); s.touched > 150*n {
		t.Errorf("%d handovers touched %d records", n, s.touched)
	}
}

// Guarantee M15: a nested request that fits passes 9 blocked ones but not 10, and 99 waits that
// declare a hold of its mutex but not 100.
func TestSharerPassesWithinTheLimits(t *testing.T) {
	const acquire = `acquire-locks parts='name:"%s" units:%d room:5' lease=%d ask=%d`
	for _, c := range []struct {
		waitFor string
		ahead   int
		passes  bool
	}{{"s", 9, true}, {"s", 10, false}, {"other", 99, true}, {"other", 100, false}} {
		s := newTally(t)
		s.sessions(1, 5, "1h")
		a, b := s.must(acquire, "s", 1, 1, 1).GetAcquireLocks(), s.must(acquire, "s", 1, 2, 1).GetAcquireLocks()
		s.must(acquire, "s", 3, 3, 1)
		s.must(acquire, "other", 5, 4, 1)
		s.must(acquire+" wait=forever", "s", 5, 5, 1) // waits for both outer holds
		nest := func(name string, units, lease, ask int, kept *logv1.AcquireLocksResult) {
			s.must(acquire+` wait=forever keeps='name:"s" token:%d slot:%d'`, name, units, lease, ask, kept.GetToken(), kept.GetSlots()[0])
		}
		for i := range c.ahead {
			nest(c.waitFor, 4, 1, i+2, a)
		}
		nest("s", 1, 2, 2, b)
		s.must("revoke-lease id=3")
		// The two outer holds use two units, and the last request a third.
		want := int64(2)
		if c.passes {
			want = 3
		}
		var m storagev1.MutexRecord
		testkit.Must(t, m.UnmarshalVT(s.state.Records(1, keys.Mutex)[1].Value)) // "other" sorts before "s"
		if m.Used != want {
			t.Errorf("behind %d requests for %q, %d units are used, want %d", c.ahead, c.waitFor, m.Used, want)
		}
	}
}
