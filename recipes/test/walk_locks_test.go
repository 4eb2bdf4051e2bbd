package test

import (
	"cmp"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// TestRandomWalkOfLocks mixes all ways to ask for a mutex.
func TestRandomWalkOfLocks(t *testing.T) {
	testtier.Slow(t)
	checkReach(t, walk(t, (*walker).lockCommand), []string{"TICKET_OUTCOME_GRANTED", "TICKET_OUTCOME_TIMED_OUT", "TICKET_OUTCOME_CANCELED",
		"TICKET_OUTCOME_SESSION_LOST", "lost broken", "lost session expired", "lost session closed",
		"REASON_DEADLOCK", "REASON_LOCK_DELAY", "upgraded", "several at once", "kept"})
}

// lockCommand returns a random command about mutexes.
func (w *walker) lockCommand() *logv1.Command {
	lease := w.rand.Int64N(walkSessions) + 1
	name := string(rune('a' + w.rand.IntN(3)))
	wait := []int64{0, -1, w.rand.Int64N(2000)}[w.rand.IntN(3)]
	ask := uint64(w.rand.IntN(40) + 1)
	cmd := &logv1.Command{NamespaceId: uint32(walkNamespace)}
	switch w.rand.IntN(40) {
	default:
		cmd.Body = &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease}}
	case 16, 17:
		cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 2000 + w.rand.Int64N(6000)}}
	case 18:
		return w.command()
	case 19, 20:
		cmd.Body = &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: name, Token: w.pick(w.tokens) * w.rand.Int64N(2), Now: w.rand.IntN(2) == 0}}
	case 21, 22:
		cmd.Body = &logv1.Command_CancelAcquire{CancelAcquire: &logv1.CancelAcquire{Name: name, LeaseId: lease}}
	case 0, 1, 2, 3, 4:
		cmd.Body = &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{
			Parts: w.parts(name), LeaseId: lease, Ask: ask, WaitMs: wait, LockDelayMs: w.rand.Int64N(3) * 400, Keeps: w.keeps(lease),
		}}
	case 5:
		cmd.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: name, LeaseId: lease, WaitMs: wait, Keeps: w.keeps(lease)}}
	case 6, 7, 8, 9:
		if holds := w.holds(0); len(holds) > 0 {
			cmd.Body = &logv1.Command_ReleaseLocks{ReleaseLocks: &logv1.ReleaseLocks{Holds: holds[:1+w.rand.IntN(min(3, len(holds)))]}}
			break
		}
		return w.command()
	case 10, 11:
		cmd.Body = &logv1.Command_CancelLocks{CancelLocks: &logv1.CancelLocks{LeaseId: lease, Ask: ask, Parts: []*logv1.LockPart{{Name: "a"}, {Name: "b"}, {Name: "c"}}}}
	case 12, 13, 14:
		if holds := w.holds(0); len(holds) > 0 {
			cmd.Body = &logv1.Command_ChangeLock{ChangeLock: &logv1.ChangeLock{
				Hold: holds[w.rand.IntN(len(holds))], Alone: w.rand.IntN(2) == 0, WaitMs: wait, Ask: ask, Keeps: w.keeps(lease),
			}}
			break
		}
		return w.command()
	case 15:
		cmd.Body = &logv1.Command_SetMutexLimit{SetMutexLimit: &logv1.SetMutexLimit{
			Name: name, Limit: w.rand.Int64N(4), Remove: w.rand.IntN(3) > 0,
		}}
	}
	return w.identified(cmd)
}

// parts returns a share of a mutex, or several mutexes.
func (w *walker) parts(name string) []*logv1.LockPart {
	first := &logv1.LockPart{Name: name}
	switch w.rand.IntN(4) {
	case 0:
		first.Units, first.Upgradable = 1, w.rand.IntN(2) == 0
	case 1, 2:
		first.Units, first.Room = 1+w.rand.Int64N(3), 3
	}
	parts := []*logv1.LockPart{first}
	for _, other := range []string{"a", "b", "c"} {
		if other != name && w.rand.IntN(3) == 0 {
			parts = append(parts, &logv1.LockPart{Name: other, Units: w.rand.Int64N(2)})
		}
	}
	return parts
}

// holds returns the holds of a session, or of all if it is 0, in a random order.
func (w *walker) holds(lease int64) (holds []*logv1.HoldRef) {
	for _, name := range []string{"a", "b", "c"} {
		if m := w.mutex(name); m.GetLeaseId() != 0 && (lease == 0 || lease == m.GetLeaseId()) {
			holds = append(holds, &logv1.HoldRef{Name: name, Token: m.GetToken()})
		}
	}
	for at, share := range w.shares() {
		if share.GetLeaseId() != 0 && (lease == 0 || lease == share.GetLeaseId()) {
			holds = append(holds, &logv1.HoldRef{Name: at.name, Slot: at.slot, Token: share.GetToken()})
		}
	}
	slices.SortFunc(holds, func(a, b *logv1.HoldRef) int {
		return cmp.Or(cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetSlot(), b.GetSlot()))
	})
	w.rand.Shuffle(len(holds), func(i, j int) { holds[i], holds[j] = holds[j], holds[i] })
	return holds
}

// keeps returns all that a session holds, or nothing.
func (w *walker) keeps(lease int64) []*logv1.HoldRef {
	if w.rand.IntN(2) == 0 {
		return nil
	}
	return w.holds(lease)
}

type slotOf struct {
	name string
	slot uint32
}

func (w *walker) shares() map[slotOf]*storagev1.MutexShareRecord {
	w.Helper()
	shares := map[slotOf]*storagev1.MutexShareRecord{}
	for _, rec := range w.state.Records(walkNamespace, keys.MutexShare) {
		name, rest, _ := keys.ReadName(rec.Key[keys.HeaderLen:])
		slot, _, _ := keys.ReadU32(rest)
		share := &storagev1.MutexShareRecord{}
		w.decode(rec, share)
		shares[slotOf{name, slot}] = share
	}
	return shares
}

// checkShares checks that the holds of a mutex fit together, and that nobody who lives waits for
// room that is there.
func (w *walker) checkShares() {
	w.Helper()
	used, slots := map[string]int64{}, map[string]int{}
	for at, share := range w.shares() {
		used[at.name] += share.GetUnits()
		slots[at.name]++
		if m := w.mutex(at.name); int(at.slot/8) >= len(m.GetSlots()) || m.GetSlots()[at.slot/8]&(1<<(at.slot%8)) == 0 {
			w.Fatalf("slot %d of mutex %s is taken and counts as free", at.slot, at.name)
		}
	}
	tickets := map[int64]string{}
	first := map[string]*storagev1.MutexWaiterRecord{}
	for _, rec := range w.state.Records(walkNamespace, keys.MutexWaiter) {
		name, rest, _ := keys.ReadName(rec.Key[keys.HeaderLen:])
		ticket, _, _ := keys.ReadI64(rest)
		if other, twice := tickets[ticket]; twice {
			w.Fatalf("ticket %d waits for %s and for %s", ticket, name, other)
		}
		tickets[ticket] = name
		waiter := &storagev1.MutexWaiterRecord{}
		if w.decode(rec, waiter); first[name] == nil && w.alive(waiter.GetLeaseId()) {
			first[name] = waiter
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		m := w.mutex(name)
		if m.GetUsed() != used[name] || m.GetLeaseId() != 0 && used[name] > 0 {
			w.Fatalf("mutex %s counts %d units in use and has %d: %v", name, m.GetUsed(), used[name], m)
		}
		if used[name] == 0 && m.GetSlots() != nil {
			w.Fatalf("mutex %s is not shared and has slots %x", name, m.GetSlots())
		}
		if m.GetKeptFor() != 0 {
			w.kinds["kept"]++
		}
		w.checkFirst(name, m, first[name])
	}
}

// checkFirst checks that there is no room for the first who lives in a line, if that one waits for
// a share of this mutex alone. If somebody dead stands before it, the end of that session looks
// again.
func (w *walker) checkFirst(name string, m *storagev1.MutexRecord, waiter *storagev1.MutexWaiterRecord) {
	w.Helper()
	if len(waiter.GetParts()) != 1 || m.GetLeaseId() != 0 || m.GetUpgrade() != 0 || m.GetDelayedUntilMs() != 0 || w.deadWaits(name) {
		return
	}
	part, room := waiter.GetParts()[0], int64(10_000)
	if part.GetRoom() > 0 {
		room = part.GetRoom()
	}
	if m.GetLimited() {
		room = min(room, m.GetLimit())
	}
	free := part.GetUnits() > 0 && m.GetUsed()+part.GetUnits() <= room && !(part.GetUpgradable() && m.GetUpgradable() != 0)
	if free || part.GetUnits() == 0 && m.GetUsed() == 0 && room > 0 {
		w.Fatalf("mutex %s has room for %v, who waits: %v", name, waiter, m)
	}
}

func (w *walker) deadWaits(name string) bool {
	for _, rec := range w.state.Records(walkNamespace, keys.MutexWaiter) {
		at, _, _ := keys.ReadName(rec.Key[keys.HeaderLen:])
		var waiter storagev1.MutexWaiterRecord
		if w.decode(rec, &waiter); at == name && !w.alive(waiter.GetLeaseId()) {
			return true
		}
	}
	return false
}

// noteLocks counts what a walk has to meet.
func (w *walker) noteLocks(result *logv1.Result) {
	if ticket := result.GetChangeLock().GetTicket(); ticket != 0 {
		w.upgrades[ticket] = true
		w.kinds["upgraded"]++
	}
	if len(result.GetAcquireLocks().GetSlots()) > 1 {
		w.kinds["several at once"]++
	}
}
