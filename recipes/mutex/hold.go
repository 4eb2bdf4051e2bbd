package mutex

import (
	"math"
	"math/bits"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file begins and ends one hold, exclusive or shared. It does not look at the wait queue.

// holdMutex makes a waiter the only holder. The token is the command's revision, so it is
// larger than all earlier tokens (promise R2).
func holdMutex(tx core.Tx, name string, m *storagev1.MutexRecord, waiter *storagev1.MutexWaiterRecord, ticket int64) {
	m.LeaseId = waiter.LeaseId
	m.Token = int64(tx.NextRevision())
	m.Count = 1
	m.Card = core.GrantedCard(tx, waiter.Card)
	m.LockDelayMs = waiter.LockDelayMs
	m.Ticket = ticket
	m.Ask = waiter.Ask
	m.TimeLimit = startLimit(tx, waiter.TimeLimitMs, name, 0)
	core.Own(tx, m.LeaseId, ownedMutex, core.NameColumn(name))
}

// freeHold ends an exclusive hold, and starts its lock-delay unless it ends cleanly.
func freeHold(tx core.Tx, name string, m *storagev1.MutexRecord, clean bool) {
	delay := m.LockDelayMs
	tx.NextRevision()
	core.EmitEnd(tx, holdRecord(name, m), "released")
	core.Disown(tx, m.LeaseId, ownedMutex, core.NameColumn(name))
	core.RetireTicket(tx, m.Ticket)
	stopLimit(tx, m.TimeLimit, name, 0)
	clearHold(m)
	if !clean && delay > 0 {
		m.DelayedUntilMs = int64(core.Later(tx, delay))
		core.SetTimer(tx, core.Clock(m.DelayedUntilMs), timerMutexDelay, core.NameColumn(name))
	}
}

func clearHold(m *storagev1.MutexRecord) {
	m.LeaseId, m.Token, m.Count, m.Card, m.LockDelayMs, m.Ticket, m.Ask = 0, 0, 0, nil, 0, 0, 0
	m.Upgradable = 0
	m.TimeLimit = nil
}

// stopDelay disarms a mutex's delay, whether it is a lock-delay or a reservation.
func stopDelay(tx core.Tx, name string, m *storagev1.MutexRecord) {
	if m.DelayedUntilMs != 0 {
		core.ClearTimer(tx, core.Clock(m.DelayedUntilMs), timerMutexDelay, core.NameColumn(name))
		m.DelayedUntilMs, m.KeptFor = 0, 0
	}
	if m.Broken != nil {
		core.Disown(tx, m.Broken.LeaseId, ownedBrokenMutex, core.NameColumn(name))
		m.Broken = nil
	}
}

// takeParts gives a session what it asked for, and returns the slot of each part and the
// other mutexes than at that may have capacity for further waiters now. m is the
// record of at, and saved by the caller.
func takeParts(tx core.Tx, w *storagev1.MutexWaiterRecord, ticket int64, at string, m *storagev1.MutexRecord) (slots []uint32, more []string) {
	if len(w.GetParts()) == 0 {
		stopDelay(tx, at, m) // it may be reserved for a request that came later
		holdMutex(tx, at, m, w, ticket)
		return nil, nil
	}
	for _, part := range w.GetParts() {
		name, rec := part.GetName(), m
		if name != at {
			rec = loadMutex(tx, name)
		}
		stopDelay(tx, name, rec)
		if part.GetUnits() == 0 {
			holdMutex(tx, name, rec, w, ticket)
			slots = append(slots, 0)
		} else {
			slots = append(slots, takeShare(tx, part, rec, w, ticket))
		}
		if name == at {
			continue
		}
		saveMutex(tx, name, rec)
		if part.GetUnits() == 0 {
			emitMutex(tx, name, rec)
		} else if rec.Waiting > 0 {
			more = append(more, name)
		}
	}
	return slots, more
}

// takeShare gives a session a part of a mutex, and returns its slot.
func takeShare(tx core.Tx, part *logv1.LockPart, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, ticket int64) uint32 {
	name, slot := part.GetName(), lowestSlot(m.Slots)
	share := &storagev1.MutexShareRecord{
		LeaseId:     w.LeaseId,
		Token:       int64(tx.NextRevision()),
		Units:       part.GetUnits(),
		Card:        core.GrantedCard(tx, w.Card),
		LockDelayMs: w.LockDelayMs,
		Ticket:      ticket,
		Ask:         w.Ask,
		TimeLimit:   startLimit(tx, w.TimeLimitMs, name, slot),
	}
	if part.GetUpgradable() {
		m.Upgradable = slot + 1
	}
	addShare(tx, name, m, slot, share)
	emitHold(tx, name, shareHold(tx, slot, share))
	return slot
}

func addShare(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	m.Used += share.Units
	m.Slots = setSlot(m.Slots, slot, true)
	core.Save(tx, shareKey(tx, name, slot), share)
	core.Own(tx, share.LeaseId, ownedShare, askColumns(name, share.Ask, int64(slot)))
}

// freeShare ends a share. The caller saves the mutex and hands it on. If the share did not end
// cleanly and has a lock-delay, its units and its slot stay taken for that time.
func freeShare(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord, clean bool) {
	tx.NextRevision()
	core.EmitEnd(tx, shareRecord(name, slot, share), "released")
	core.Disown(tx, share.LeaseId, ownedShare, askColumns(name, share.Ask, int64(slot)))
	core.RetireTicket(tx, share.Ticket)
	stopLimit(tx, share.TimeLimit, name, slot)
	if m.Upgradable == slot+1 && m.Upgrade != 0 {
		wait := mutexWaiters.Drop(tx, name, m.Upgrade, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "the hold has ended")
		forgetKeeps(tx, wait)
		m.Upgrade = 0
		m.Waiting--
	}
	if clean || share.LockDelayMs == 0 {
		removeShare(tx, name, m, slot, share.Units)
		return
	}
	until := core.Later(tx, share.LockDelayMs)
	core.SetTimer(tx, until, timerShareDelay, shareColumns(name, slot))
	core.Save(tx, shareKey(tx, name, slot), &storagev1.MutexShareRecord{
		Units: share.Units, Card: share.Card, DelayedUntilMs: int64(until), Broken: share.Broken,
	})
}

// stopShareDelay frees the slot of a share that is in its delay. The caller saves the mutex and hands it on.
func stopShareDelay(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	core.ClearTimer(tx, core.Clock(share.DelayedUntilMs), timerShareDelay, shareColumns(name, slot))
	if share.Broken != nil {
		core.Disown(tx, share.Broken.LeaseId, ownedBrokenShare, brokenShareColumns(name, slot))
	}
	removeShare(tx, name, m, slot, share.Units)
}

func removeShare(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, units int64) {
	tx.Delete(shareKey(tx, name, slot))
	m.Used -= units
	m.Slots = setSlot(m.Slots, slot, false)
	if m.Upgradable == slot+1 {
		m.Upgradable = 0
	}
}

// makeExclusive makes the only share of a mutex a hold of all of it, with a new token: others may
// have shared it, and left, since the share was granted.
func makeExclusive(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord, ticket int64) {
	upgradable := m.Upgradable == slot+1
	core.EmitEnd(tx, shareRecord(name, slot, share), "upgraded")
	core.Disown(tx, share.LeaseId, ownedShare, askColumns(name, share.Ask, int64(slot)))
	removeShare(tx, name, m, slot, share.Units)
	core.RetireTicket(tx, share.Ticket)
	stopDelay(tx, name, m) // it may be reserved for a request that waits for others, too
	holdMutex(tx, name, m, &storagev1.MutexWaiterRecord{
		LeaseId: share.LeaseId, Card: core.Stamped(tx, share.Card), LockDelayMs: share.LockDelayMs, Ask: share.Ask,
	}, ticket)
	m.TimeLimit = moveLimit(tx, share.TimeLimit, name, slot, 0)
	if upgradable {
		m.Upgradable = 1
	}
}

// lowestSlot returns the lowest slot that is not in use.
func lowestSlot(slots []byte) uint32 {
	for i, used := range slots {
		if used != math.MaxUint8 {
			return uint32(i*8 + bits.TrailingZeros8(^used))
		}
	}
	return uint32(len(slots) * 8)
}

// setSlot returns a copy of slots in which one slot is marked as used or free.
func setSlot(slots []byte, slot uint32, used bool) []byte {
	slots = slices.Clone(slots)
	for int(slot/8) >= len(slots) {
		slots = append(slots, 0)
	}
	if used {
		slots[slot/8] |= 1 << (slot % 8)
	} else {
		slots[slot/8] &^= 1 << (slot % 8)
	}
	for len(slots) > 0 && slots[len(slots)-1] == 0 {
		slots = slots[:len(slots)-1]
	}
	return slots
}
