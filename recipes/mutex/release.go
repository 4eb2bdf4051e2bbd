package mutex

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file has the ends of holds and waits: a release, a cancellation, the end of a session, and the
// end of the lock-delay after it.

// ReleaseMutex releases one count; the last release hands the mutex on.
func ReleaseMutex(tx core.Tx, cmd *logv1.ReleaseMutex) (*logv1.ReleaseMutexResult, *logv1.Refusal) {
	name := cmd.GetName()
	m := loadMutex(tx, name)
	if core.SessionEnding(tx, m.LeaseId) {
		m = &storagev1.MutexRecord{} // rejected as after its step
	}
	if refusal := checkMutexToken(m, cmd.GetToken()); refusal != nil {
		if m.Broken != nil && releaseBroken(tx, m, &logv1.HoldRef{Name: name, Token: cmd.GetToken()}) {
			return &logv1.ReleaseMutexResult{NextToken: m.Token, Refusal: refusal}, nil
		}
		return nil, refusal
	}
	if refusal := core.CheckHolder(tx, m.LeaseId); refusal != nil {
		return nil, refusal
	}
	if m.Count > 1 {
		m.Count--
		saveMutex(tx, name, m)
		return &logv1.ReleaseMutexResult{Count: m.Count}, nil
	}
	endHold(tx, name, m, true)
	return &logv1.ReleaseMutexResult{NextToken: m.Token}, nil
}

// ReleaseLocks ends holds, and hands them on.
func ReleaseLocks(tx core.Tx, cmd *logv1.ReleaseLocks) (*logv1.ReleaseLocksResult, *logv1.Refusal) {
	if len(cmd.GetHolds()) == 0 || len(cmd.GetHolds()) > maxParts {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "1 to %d holds can be released, not %d", maxParts, len(cmd.GetHolds()))
	}
	result := &logv1.ReleaseLocksResult{}
	var first *logv1.Refusal
	broken := false
	for _, hold := range cmd.GetHolds() {
		m := loadMutex(tx, hold.GetName())
		if refusal := checkHold(tx, m, hold); refusal != nil {
			result.Lost = append(result.Lost, hold)
			broken = releaseBroken(tx, m, hold) || broken
			if first == nil {
				first = refusal
			}
			continue
		}
		if refusal := core.CheckHolder(tx, holderOf(tx, m, hold)); refusal != nil {
			return nil, refusal
		}
		endOneHold(tx, m, hold)
	}
	if len(result.Lost) == len(cmd.GetHolds()) {
		if !broken {
			return nil, first
		}
		result.Refusal = first
	}
	return result, nil
}

// endOneHold ends a current hold cleanly, or one count of it.
func endOneHold(tx core.Tx, m *storagev1.MutexRecord, hold *logv1.HoldRef) {
	name := hold.GetName()
	if m.Count > 1 {
		m.Count--
		saveMutex(tx, name, m)
		return
	}
	if m.LeaseId != 0 {
		endHold(tx, name, m, true)
		return
	}
	freeShare(tx, name, m, hold.GetSlot(), loadShare(tx, name, hold.GetSlot()), true)
	more := grantAndSave(tx, name, m)
	if mutexIsFree(m) {
		emitMutex(tx, name, m)
	}
	grantToWaiters(tx, more...)
}

// CancelAcquire leaves the wait queue. If the wait has become a hold meanwhile, it releases
// the hold, so afterwards the caller neither waits nor holds. Canceling a wait that
// ended otherwise has no effect, as long as its ticket is remembered.
func CancelAcquire(tx core.Tx, cmd *logv1.CancelAcquire) (*logv1.CancelAcquireResult, *logv1.Refusal) {
	name, ticket := cmd.GetName(), cmd.GetTicket()
	if refusal := core.CheckHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	m := loadMutex(tx, name)
	if ticket == 0 {
		ticket = mutexWaiters.TicketOf(tx, name, cmd.GetLeaseId())
	}
	if ticket == 0 && m.LeaseId == cmd.GetLeaseId() {
		ticket = m.Ticket
	}
	if ticket == 0 || !core.TicketKnown(tx, ticket) {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such wait for the mutex")
	}
	if m.Ticket == ticket {
		endHold(tx, name, m, true)
		return &logv1.CancelAcquireResult{Released: true}, nil
	}
	dropMutexWaiter(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelAcquireResult{}, nil
}

// CancelLocks ends the wait of a request. What was granted meanwhile is released, so afterwards
// the caller neither waits for it nor holds any of it.
func CancelLocks(tx core.Tx, cmd *logv1.CancelLocks) (*logv1.CancelLocksResult, *logv1.Refusal) {
	if refusal := core.CheckHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	if len(cmd.GetParts()) > maxParts || cmd.GetAsk() == 0 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a cancel needs the number of a request, and the names of its up to %d mutexes", maxParts)
	}
	names := make([]string, len(cmd.GetParts()))
	for i, part := range cmd.GetParts() {
		names[i] = part.GetName()
	}
	waited, released := cancelAsk(tx, cmd.GetLeaseId(), cmd.GetAsk(), names)
	if !waited && !released {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such wait")
	}
	return &logv1.CancelLocksResult{Released: released}, nil
}

// cancelAsk ends the wait or the holds of a session's request with a number.
func cancelAsk(tx core.Tx, leaseID int64, ask uint64, names []string) (waited, released bool) {
	for _, name := range names {
		if wait, ok := firstOwned(tx, leaseID, ownedAsk, name, ask); ok {
			dropMutexWaiter(tx, name, wait.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
			return true, released
		}
		m := loadMutex(tx, name)
		hold := &logv1.HoldRef{Name: name, Token: m.Token}
		if m.LeaseId != leaseID || m.Ask != ask {
			share, ok := firstOwned(tx, leaseID, ownedShare, name, ask)
			if !ok {
				continue
			}
			hold.Slot = share.Slot
		}
		released = true
		endOneHold(tx, m, hold)
	}
	return false, released
}

// firstOwned returns the first wait or share in a mutex that a session has from a request.
func firstOwned(r core.Reader, leaseID int64, kind core.OwnedKind, name string, ask uint64) (found core.OwnedItem, ok bool) {
	prefix := core.OwnedKey(r, leaseID, kind, keys.U64(core.NameColumn(name), ask))
	entry := len(core.OwnedKey(r, leaseID, kind, nil)) - 1
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		found, ok = core.ReadOwnedItem(r, key[entry:]), true
		return false
	})
	return found, ok
}

// loseMutex ends the hold of a session that ends.
func loseMutex(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	m := loadMutex(tx, p.Name)
	if m.LeaseId != end.LeaseID {
		panic(fmt.Sprintf("recipes: lease %d owns mutex %q, which lease %d holds", end.LeaseID, p.Name, m.LeaseId))
	}
	emitLostMutex(tx, p.Name, mutexHold(tx, m), end.Cause, end.Reason(), "")
	endHold(tx, p.Name, m, end.Clean)
}

// loseShare ends the share of a session that ends.
func loseShare(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	m, share := loadMutex(tx, p.Name), loadShare(tx, p.Name, p.Slot)
	if share.GetLeaseId() != end.LeaseID {
		panic(fmt.Sprintf("recipes: lease %d owns slot %d of mutex %q, which lease %d holds", end.LeaseID, p.Slot, p.Name, share.GetLeaseId()))
	}
	emitLostMutex(tx, p.Name, shareHold(tx, p.Slot, share), end.Cause, end.Reason(), "")
	freeShare(tx, p.Name, m, p.Slot, share, end.Clean)
	grantToWaiters(tx, grantAndSave(tx, p.Name, m)...)
}

// endLockDelay grants a mutex to the first waiter after its lock-delay.
func endLockDelay(tx core.Tx, timer core.DueTimer) {
	name := core.ReadName(timer.Columns)
	m := loadMutex(tx, name)
	if m.DelayedUntilMs == 0 || core.Clock(m.DelayedUntilMs) > tx.Clock() {
		return
	}
	endDelay(tx, name, m)
}

// endShareDelay frees the slot of a lost share after its lock-delay.
func endShareDelay(tx core.Tx, timer core.DueTimer) {
	name, slot := readShareColumns(timer.Columns)
	share := loadShare(tx, name, slot)
	if share.GetDelayedUntilMs() == 0 || core.Clock(share.GetDelayedUntilMs()) > tx.Clock() {
		return
	}
	m := loadMutex(tx, name)
	stopShareDelay(tx, name, m, slot, share)
	grantToWaiters(tx, grantAndSave(tx, name, m)...)
}

// releaseMutexEarly is ReleaseEarly for an exclusive hold that nobody waits for.
func releaseMutexEarly(tx core.Tx, name string, m *storagev1.MutexRecord) bool {
	return m.LeaseId != 0 && core.SessionEnding(tx, m.LeaseId) && mutexWaiters.First(tx, name) == nil &&
		core.ReleaseEarly(tx, m.LeaseId, ownedMutex, core.NameColumn(name))
}
