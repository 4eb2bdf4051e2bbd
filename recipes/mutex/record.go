package mutex

import (
	"fmt"
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file reads and writes the records of a mutex: its own, those of its shares, and the holds that
// its waiters keep. A share has the lowest slot that was free. The shares that one command grants have
// the same token, so a hold is named by its slot and its token.

func mutexKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Mutex), name)
}

// loadMutex returns the record of a mutex. A name without a record is a free mutex.
func loadMutex(r core.Reader, name string) *storagev1.MutexRecord {
	m := &storagev1.MutexRecord{}
	core.Load(r, mutexKey(r, name), m)
	return m
}

// saveMutex writes the record of a mutex, or removes it if it is empty.
func saveMutex(tx core.Tx, name string, m *storagev1.MutexRecord) {
	if mutexIsFree(m) && m.Waiting == 0 && m.DelayedUntilMs == 0 && m.LastBreak == nil && !m.Limited {
		tx.Delete(mutexKey(tx, name))
		return
	}
	core.Save(tx, mutexKey(tx, name), m)
}

// mutexIsFree reports whether nobody has any of a mutex.
func mutexIsFree(m *storagev1.MutexRecord) bool { return m.LeaseId == 0 && m.Used == 0 }

var mutexWaiters = core.WaitQueue[*storagev1.MutexWaiterRecord]{
	Table: keys.MutexWaiter,
	Wait:  ownedMutexWait,
	Bound: timerMutexWait,
	Blank: func() *storagev1.MutexWaiterRecord { return &storagev1.MutexWaiterRecord{} },
	Until: (*storagev1.MutexWaiterRecord).GetUntilMs,
	Owned: ownedWaitOf,
}

// ownedWaitOf returns how a session owns a wait: that of AcquireMutex, or of a request with a number.
func ownedWaitOf(w *storagev1.MutexWaiterRecord, name string, ticket int64) (core.OwnedKind, []byte) {
	if len(w.GetParts()) == 0 && w.GetUpgrades() == 0 {
		return ownedMutexWait, core.TicketColumns(name, ticket)
	}
	return ownedAsk, askColumns(name, w.GetAsk(), ticket)
}

func shareKey(r core.Reader, name string, slot uint32) []byte {
	return keys.U32(keys.Name(keys.Prefix(r.Namespace(), keys.MutexShare), name), slot)
}

func shareColumns(name string, slot uint32) []byte { return keys.U32(core.NameColumn(name), slot) }

// readShareColumns decodes shareColumns.
func readShareColumns(columns []byte) (name string, slot uint32) {
	name, rest, err := keys.ReadName(columns)
	slot, _, err2 := keys.ReadU32(rest)
	if err != nil || err2 != nil {
		panic(fmt.Sprintf("recipes: timer columns %x are not those of a share", columns))
	}
	return name, slot
}

func brokenShareColumns(name string, slot uint32) []byte { return askColumns(name, 0, int64(slot)) }

// loadShare returns a share, nil if the slot is free.
func loadShare(r core.Reader, name string, slot uint32) *storagev1.MutexShareRecord {
	share := &storagev1.MutexShareRecord{}
	if !core.Load(r, shareKey(r, name, slot), share) {
		return nil
	}
	return share
}

// scanShares visits the shares of a mutex by their slots until visit returns false.
func scanShares(r core.Reader, name string, visit func(slot uint32, share *storagev1.MutexShareRecord) bool) {
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.MutexShare), name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		slot, _, err := keys.ReadU32(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: share %x of a mutex: %v", key, err))
		}
		share := &storagev1.MutexShareRecord{}
		core.Decode(key, value, share)
		return visit(slot, share)
	})
}

// firstShare returns the share with the lowest slot that somebody has, nil if there is none.
func firstShare(r core.Reader, name string) (slot uint32, first *storagev1.MutexShareRecord) {
	slot = math.MaxUint32
	scanShares(r, name, func(at uint32, share *storagev1.MutexShareRecord) bool {
		if share.LeaseId != 0 {
			slot, first = at, share
		}
		return first == nil
	})
	return slot, first
}

func keptKey(r core.Reader, name string, ticket int64) []byte {
	return keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.MutexKept), name), ticket)
}

// rememberKeeps records for each mutex that a waiter keeps in whose queue it waits.
func rememberKeeps(tx core.Tx, at string, p *core.Queued[*storagev1.MutexWaiterRecord]) {
	for _, hold := range p.Waiter.GetKeeps() {
		tx.Set(keptKey(tx, hold.GetName(), p.Ticket), []byte(at))
	}
}

func forgetKeeps(tx core.Tx, p *core.Queued[*storagev1.MutexWaiterRecord]) {
	for _, hold := range p.Waiter.GetKeeps() {
		tx.Delete(keptKey(tx, hold.GetName(), p.Ticket))
	}
}

// scanKeptTickets visits the ticket of each wait that keeps a hold of a mutex, and the mutex that it waits for.
func scanKeptTickets(r core.Reader, name string, visit func(ticket int64, at string) bool) {
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.MutexKept), name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		return visit(core.ColumnI64(key[len(prefix):]), string(value))
	})
}

// checkMutexToken refuses a token that is not the current hold's token. The name alone
// never releases anything.
func checkMutexToken(m *storagev1.MutexRecord, token int64) *logv1.Refusal {
	if mutexIsFree(m) {
		return core.Refuse(logv1.Reason_REASON_NOT_HELD, "nobody holds the mutex")
	}
	if m.Token != token {
		refusal := core.Refuse(logv1.Reason_REASON_STALE_TOKEN, "the mutex is held with another token")
		refusal.Token = m.Token
		return refusal
	}
	return nil
}

// checkHold refuses a hold that is not current. The name alone never releases anything. What an
// ended session has left counts as free.
func checkHold(r core.Reader, m *storagev1.MutexRecord, hold *logv1.HoldRef) *logv1.Refusal {
	if m.Used == 0 {
		if hold.GetSlot() != 0 {
			return core.Refuse(logv1.Reason_REASON_NOT_HELD, "nobody has slot %d of the mutex", hold.GetSlot())
		}
		if core.SessionEnding(r, m.LeaseId) {
			m = &storagev1.MutexRecord{}
		}
		return checkMutexToken(m, hold.GetToken())
	}
	share := loadShare(r, hold.GetName(), hold.GetSlot())
	if share.GetLeaseId() == 0 || core.SessionEnding(r, share.GetLeaseId()) {
		return core.Refuse(logv1.Reason_REASON_NOT_HELD, "nobody has slot %d of the mutex", hold.GetSlot())
	}
	if share.Token != hold.GetToken() {
		refusal := core.Refuse(logv1.Reason_REASON_STALE_TOKEN, "slot %d of the mutex is held with another token", hold.GetSlot())
		refusal.Token = share.Token
		return refusal
	}
	return nil
}

// CheckHeld rejects a hold that is not current.
func CheckHeld(r core.Reader, hold *logv1.HoldRef) *logv1.Refusal {
	return checkHold(r, loadMutex(r, hold.GetName()), hold)
}

// holderOf returns the session that has a current hold.
func holderOf(r core.Reader, m *storagev1.MutexRecord, hold *logv1.HoldRef) int64 {
	if m.LeaseId != 0 {
		return m.LeaseId
	}
	return loadShare(r, hold.GetName(), hold.GetSlot()).GetLeaseId()
}

// ownHolds returns the holds that are current and the caller's: nobody can say what others keep.
func ownHolds(r core.Reader, holds []*logv1.HoldRef) (own []*logv1.HoldRef) {
	for _, hold := range holds {
		m := loadMutex(r, hold.GetName())
		if checkHold(r, m, hold) == nil && core.CheckOwner(r, holderOf(r, m, hold), false) == nil {
			own = append(own, hold)
		}
	}
	return own
}

// askColumns encodes the columns of what a request for several mutexes has: a wait, by its
// ticket, or a share, by its slot.
func askColumns(name string, ask uint64, number int64) []byte {
	return keys.I64(keys.U64(keys.Name(nil, name), ask), number)
}

// readAskColumns decodes what follows the name in askColumns.
func readAskColumns(columns []byte) core.OwnedColumns {
	number := core.ColumnI64(columns[8:])
	return core.OwnedColumns{Ask: core.ColumnU64(columns), Ticket: number, Slot: uint32(number)}
}
