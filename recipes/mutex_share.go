package recipes

import (
	"fmt"
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// This file keeps the holds of those who share a mutex. Each has a slot: the lowest one that
// was free. Those who were let in by one command have the same token, so a hold is named by
// its slot and its token.

func shareKey(r Reader, name string, slot uint32) []byte {
	return keys.U32(keys.Name(keys.Prefix(r.Namespace(), keys.MutexShare), name), slot)
}

func shareColumns(name string, slot uint32) []byte { return keys.U32(nameColumn(name), slot) }

// loadShare returns a share, nil if the slot is free.
func loadShare(r Reader, name string, slot uint32) *storagev1.MutexShareRecord {
	share := &storagev1.MutexShareRecord{}
	if !load(r, shareKey(r, name, slot), share) {
		return nil
	}
	return share
}

// scanShares visits the shares of a mutex by their slots until visit returns false.
func scanShares(r Reader, name string, visit func(slot uint32, share *storagev1.MutexShareRecord) bool) {
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.MutexShare), name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		slot, _, err := keys.ReadU32(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: share %x of a mutex: %v", key, err))
		}
		share := &storagev1.MutexShareRecord{}
		decode(key, value, share)
		return visit(slot, share)
	})
}

// takeShare gives a session a part of a mutex, and returns its slot.
func takeShare(tx Tx, part *logv1.LockPart, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, ticket int64) uint32 {
	name, slot := part.GetName(), lowestSlot(m.Slots)
	share := &storagev1.MutexShareRecord{
		LeaseId:     w.LeaseId,
		Token:       int64(tx.NextRevision()),
		Units:       part.GetUnits(),
		Card:        stamped(tx, w.Card),
		LockDelayMs: w.LockDelayMs,
		Ticket:      ticket,
		Ask:         w.Ask,
	}
	if part.GetUpgradable() {
		m.Upgradable = slot + 1
	}
	addShare(tx, name, m, slot, share)
	emitHold(tx, name, shareHold(tx, slot, share))
	return slot
}

func addShare(tx Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	m.Used += share.Units
	m.Slots = setSlot(m.Slots, slot, true)
	save(tx, shareKey(tx, name, slot), share)
	own(tx, share.LeaseId, ownedShare, askColumns(name, share.Ask, int64(slot)))
}

// freeShare ends a share. The caller saves the mutex and hands it on. If the share did not end
// cleanly and has a lock-delay, its units and its slot stay taken for that time.
func freeShare(tx Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord, clean bool) {
	tx.NextRevision()
	emitEnded(tx, &queryv1.EndedHold{Name: name, Token: share.Token, Slot: slot, LeaseId: share.LeaseId, Card: share.Card, Contended: m.Waiting > 0})
	disown(tx, share.LeaseId, ownedShare, askColumns(name, share.Ask, int64(slot)))
	retireTicket(tx, share.Ticket)
	if m.Upgradable == slot+1 && m.Upgrade != 0 {
		wait := mutexLine.drop(tx, name, m.Upgrade, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "the hold has ended")
		forgetKeeps(tx, wait)
		m.Upgrade = 0
		m.Waiting--
	}
	if clean || share.LockDelayMs == 0 {
		removeShare(tx, name, m, slot, share.Units)
		return
	}
	until := later(tx, share.LockDelayMs)
	setTimer(tx, until, timerShareDelay, shareColumns(name, slot))
	save(tx, shareKey(tx, name, slot), &storagev1.MutexShareRecord{
		Units: share.Units, Card: share.Card, DelayedUntilMs: int64(until), Broken: share.Broken,
	})
}

// stopShareDelay frees the slot of a share that is in its delay. The caller saves the mutex and hands it on.
func stopShareDelay(tx Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	clearTimer(tx, Clock(share.DelayedUntilMs), timerShareDelay, shareColumns(name, slot))
	if share.Broken != nil {
		disown(tx, share.Broken.LeaseId, ownedBrokenShare, brokenShareColumns(name, slot))
	}
	removeShare(tx, name, m, slot, share.Units)
}

func removeShare(tx Tx, name string, m *storagev1.MutexRecord, slot uint32, units int64) {
	tx.Delete(shareKey(tx, name, slot))
	m.Used -= units
	m.Slots = setSlot(m.Slots, slot, false)
	if m.Upgradable == slot+1 {
		m.Upgradable = 0
	}
}

// loseShare ends the share of a session that ends.
func loseShare(tx Tx, p possession, end sessionEnd) {
	m, share := loadMutex(tx, p.name), loadShare(tx, p.name, p.slot)
	if share.GetLeaseId() != end.leaseID {
		panic(fmt.Sprintf("recipes: lease %d owns slot %d of mutex %q, which lease %d holds", end.leaseID, p.slot, p.name, share.GetLeaseId()))
	}
	emitLostMutex(tx, p.name, shareHold(tx, p.slot, share), end.cause, end.reason(), "")
	freeShare(tx, p.name, m, p.slot, share, end.clean)
	handOn(tx, handOver(tx, p.name, m)...)
}

// endShareDelay frees the slot of a lost share after its lock-delay.
func endShareDelay(tx Tx, columns []byte) {
	name, rest, err := keys.ReadName(columns)
	slot, _, err2 := keys.ReadU32(rest)
	if err != nil || err2 != nil {
		panic(fmt.Sprintf("recipes: timer columns %x are not those of a share", columns))
	}
	share := loadShare(tx, name, slot)
	if share.GetDelayedUntilMs() == 0 || Clock(share.GetDelayedUntilMs()) > tx.Clock() {
		return
	}
	m := loadMutex(tx, name)
	stopShareDelay(tx, name, m, slot, share)
	handOn(tx, handOver(tx, name, m)...)
}

// checkHold refuses a hold that is not current. The name alone never releases anything. What an
// ended session has left counts as free.
func checkHold(r Reader, m *storagev1.MutexRecord, hold *logv1.HoldRef) *logv1.Refusal {
	if m.Used == 0 {
		if hold.GetSlot() != 0 {
			return refuse(logv1.Reason_REASON_NOT_HELD, "nobody has slot %d of the mutex", hold.GetSlot())
		}
		if sessionEnding(r, m.LeaseId) {
			m = &storagev1.MutexRecord{}
		}
		return checkMutexToken(m, hold.GetToken())
	}
	share := loadShare(r, hold.GetName(), hold.GetSlot())
	if share.GetLeaseId() == 0 || sessionEnding(r, share.GetLeaseId()) {
		return refuse(logv1.Reason_REASON_NOT_HELD, "nobody has slot %d of the mutex", hold.GetSlot())
	}
	if share.Token != hold.GetToken() {
		refusal := refuse(logv1.Reason_REASON_STALE_TOKEN, "slot %d of the mutex is held with another token", hold.GetSlot())
		refusal.Token = share.Token
		return refusal
	}
	return nil
}

// isHeld reports whether a hold is current. It implements the guard holds(mutex, token) of
// transactions (promise R3).
func isHeld(r Reader, hold *logv1.HoldRef) bool {
	return checkHold(r, loadMutex(r, hold.GetName()), hold) == nil
}

// holderOf returns the session that has a current hold.
func holderOf(r Reader, m *storagev1.MutexRecord, hold *logv1.HoldRef) int64 {
	if m.LeaseId != 0 {
		return m.LeaseId
	}
	return loadShare(r, hold.GetName(), hold.GetSlot()).GetLeaseId()
}

// firstShare returns the share with the lowest slot that somebody has, nil if there is none.
func firstShare(r Reader, name string) (slot uint32, first *storagev1.MutexShareRecord) {
	slot = math.MaxUint32
	scanShares(r, name, func(at uint32, share *storagev1.MutexShareRecord) bool {
		if share.LeaseId != 0 {
			slot, first = at, share
		}
		return first == nil
	})
	return slot, first
}
