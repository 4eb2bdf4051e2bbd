package mutex

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ChangeLock upgrades a share to an exclusive hold, or downgrades an exclusive hold to a share. No other
// writer can get the mutex in between.
//
// An upgrade waits for the other sharers, ahead of all waiters. Two upgrades would wait for each other, so only
// the single upgradable reader may wait.
func ChangeLock(tx core.Tx, cmd *logv1.ChangeLock) (*logv1.ChangeLockResult, *logv1.Refusal) {
	hold := cmd.GetHold()
	m := loadMutex(tx, hold.GetName())
	if refusal := checkHold(tx, m, hold); refusal != nil {
		return nil, refusal
	}
	if refusal := core.CheckHolder(tx, holderOf(tx, m, hold)); refusal != nil {
		return nil, refusal
	}
	if m.LeaseId != 0 {
		if !cmd.GetAlone() {
			return downgrade(tx, hold.GetName(), m)
		}
		return &logv1.ChangeLockResult{Token: m.Token}, nil
	}
	if !cmd.GetAlone() {
		return &logv1.ChangeLockResult{Token: hold.GetToken()}, nil
	}
	return upgrade(tx, cmd, m)
}

func upgrade(tx core.Tx, cmd *logv1.ChangeLock, m *storagev1.MutexRecord) (*logv1.ChangeLockResult, *logv1.Refusal) {
	name, slot := cmd.GetHold().GetName(), cmd.GetHold().GetSlot()
	share := loadShare(tx, name, slot)
	switch {
	case m.Used == share.Units:
		makeExclusive(tx, name, m, slot, share, 0)
		saveMutex(tx, name, m)
		emitMutex(tx, name, m)
		return &logv1.ChangeLockResult{Token: m.Token}, nil
	case m.Upgradable != slot+1:
		return nil, core.Refuse(logv1.Reason_REASON_DEADLOCK, "others share the mutex, and only an upgradable reader may wait for them")
	case m.Upgrade != 0:
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_WAITING, Detail: "this hold waits for that already", Token: m.Upgrade}
	case cmd.GetWaitMs() == 0:
		return nil, mutexIsTaken(tx, name, m)
	case cmd.GetAsk() == 0:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request that waits has a number above 0")
	}
	w := &storagev1.MutexWaiterRecord{LeaseId: share.LeaseId, Card: share.Card, Ask: cmd.GetAsk(), Upgrades: slot + 1, Separate: cmd.GetSeparate()}
	for _, kept := range ownHolds(tx, cmd.GetKeeps()) {
		if kept.GetName() != name { // it waits for the other sharers, not for itself
			w.Keeps = append(w.Keeps, kept)
		}
	}
	ticket, refusal := waitForMutex(tx, name, m, w, cmd.GetWaitMs())
	if refusal != nil {
		return nil, refusal
	}
	m.Upgrade = ticket
	saveMutex(tx, name, m)
	return &logv1.ChangeLockResult{Ticket: ticket}, nil
}

// downgrade lets others share a mutex with its holder, who keeps the token.
func downgrade(tx core.Tx, name string, m *storagev1.MutexRecord) (*logv1.ChangeLockResult, *logv1.Refusal) {
	if m.Count > 1 {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "the session has locked the mutex %d times", m.Count)
	}
	share := &storagev1.MutexShareRecord{Token: m.Token, Units: 1}
	shareAgain(tx, name, m, 0, share)
	return &logv1.ChangeLockResult{Token: share.Token}, nil
}

// shareAgain replaces an exclusive hold by a share, which has only its token and units so far.
func shareAgain(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	tx.NextRevision()
	upgradable := m.Upgradable != 0
	share.LeaseId, share.Card, share.LockDelayMs, share.Ticket, share.Ask = m.LeaseId, m.Card, m.LockDelayMs, m.Ticket, m.Ask
	share.TimeLimit = moveLimit(tx, m.TimeLimit, name, 0, slot)
	core.Disown(tx, m.LeaseId, ownedMutex, core.NameColumn(name))
	if clearHold(m); upgradable {
		m.Upgradable = slot + 1
	}
	addShare(tx, name, m, slot, share)
	emitHold(tx, name, shareHold(tx, slot, share))
	grantToWaiters(tx, grantAndSave(tx, name, m)...)
}

// SetMutexLimit limits how many units of a mutex may be in use. Units above the limit stay in use until
// they are released.
func SetMutexLimit(tx core.Tx, cmd *logv1.SetMutexLimit) (*logv1.SetMutexLimitResult, *logv1.Refusal) {
	if limit := cmd.GetLimit(); limit < 0 || limit > maxUsed {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a limit is 0 to %d, not %d", maxUsed, limit)
	}
	tx.NextRevision()
	m := loadMutex(tx, cmd.GetName())
	m.Limited, m.Limit = !cmd.GetRemove(), cmd.GetLimit()
	if cmd.GetRemove() {
		m.Limit = 0
	}
	grantToWaiters(tx, grantAndSave(tx, cmd.GetName(), m)...)
	return &logv1.SetMutexLimitResult{}, nil
}
