package mutex

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The holder of a broken hold runs until it learns of the break. The hold ends at once, so its guards
// fail, but it leaves a delay of one TTL, after which the holder has stopped (promise R6). The holder's
// release, or the close of its session, ends that delay early. The hold's own lock-delay continues, because it
// is for the requests that the holder still has in flight (guarantee M9).

// breakMemory is how long a forced break stays on record.
const breakMemory core.Clock = 24 * 60 * 60 * 1000

// BreakMutex takes a mutex from its holder, or from its sharers, by force. The next holder
// waits for their release, or with Now only for their lock-delay. Breaking a mutex that is free in
// its lock-delay ends the delay.
func BreakMutex(tx core.Tx, cmd *logv1.BreakMutex) (*logv1.BreakMutexResult, *logv1.Refusal) {
	name := cmd.GetName()
	m := loadMutex(tx, name)
	if m.Used > 0 {
		return breakShares(tx, cmd, m)
	}
	if m.Broken != nil && (cmd.GetToken() == 0 || cmd.GetToken() == m.Broken.Token) {
		if !cmd.GetNow() {
			return nil, stillStopping()
		}
		tx.NextRevision()
		endDelay(tx, name, m)
		return &logv1.BreakMutexResult{NextToken: m.Token}, nil
	}
	if mutexIsFree(m) && m.DelayedUntilMs != 0 && cmd.GetToken() == 0 {
		recordBreak(tx, name, m, breakBy(tx, cmd), m.Token, m.Card)
		endDelay(tx, name, m)
		return &logv1.BreakMutexResult{NextToken: m.Token}, nil
	}
	token := cmd.GetToken()
	if token == 0 {
		token = m.Token
	}
	if refusal := checkMutexToken(m, token); refusal != nil {
		return nil, refusal
	}

	victim := m.Card
	breakHold(tx, name, m, breakBy(tx, cmd), cmd.GetNow())
	return &logv1.BreakMutexResult{BrokenToken: token, Holder: victim, NextToken: m.Token}, nil
}

// breakBy returns who breaks a mutex, and why.
func breakBy(r core.Reader, cmd *logv1.BreakMutex) *logv1.MutexBreak {
	return &logv1.MutexBreak{Actor: cmd.GetActor(), User: r.Caller().Name, Reason: cmd.GetReason()}
}

// causeOf returns the cause of the loss of a broken hold.
func causeOf(why *logv1.MutexBreak) string {
	if why.GetTimedOut() {
		return core.CauseTimeLimit
	}
	return "broken"
}

// breakHold ends an exclusive hold by force, and records that.
func breakHold(tx core.Tx, name string, m *storagev1.MutexRecord, why *logv1.MutexBreak, now bool) {
	recordBreak(tx, name, m, why, m.Token, m.Card)
	emitLostMutex(tx, name, mutexHold(tx, m), causeOf(why), why.GetReason(), why.GetActor())
	if core.AwaitsRelease(tx, m.LeaseId, now) {
		delayHold(tx, name, m)
	}
	endHold(tx, name, m, false)
}

// breakShare ends a share by force. The caller records that, saves the mutex and hands it on.
func breakShare(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord, why *logv1.MutexBreak, now bool) {
	emitLostMutex(tx, name, shareHold(tx, slot, share), causeOf(why), why.GetReason(), why.GetActor())
	if core.AwaitsRelease(tx, share.LeaseId, now) {
		delayShare(tx, name, slot, share)
	}
	freeShare(tx, name, m, slot, share, false)
}

// breakShares takes a mutex from all its sharers, or from the sharers with a token and a slot.
func breakShares(tx core.Tx, cmd *logv1.BreakMutex, m *storagev1.MutexRecord) (*logv1.BreakMutexResult, *logv1.Refusal) {
	name, result := cmd.GetName(), &logv1.BreakMutexResult{}
	slots, shares := []uint32{}, []*storagev1.MutexShareRecord{}
	stopping := false
	scanShares(tx, name, func(slot uint32, share *storagev1.MutexShareRecord) bool {
		token := cmp.Or(share.Token, share.GetBroken().GetToken())
		switch {
		case cmd.GetToken() != 0 && cmd.GetToken() != token, cmd.Slot != nil && cmd.GetSlot() != slot:
		case share.Broken != nil && !cmd.GetNow():
			stopping = true
		default:
			slots, shares = append(slots, slot), append(shares, share)
		}
		return true
	})
	if len(shares) == 0 && stopping {
		return nil, stillStopping()
	}
	if len(shares) == 0 {
		return nil, core.Refuse(logv1.Reason_REASON_NOT_HELD, "nobody shares the mutex with that token and slot")
	}
	why := breakBy(tx, cmd)
	recordBreak(tx, name, m, why, shares[0].Token, shares[0].Card)
	result.BrokenToken, result.Holder = shares[0].Token, shares[0].Card
	for i, share := range shares {
		if share.LeaseId == 0 {
			stopShareDelay(tx, name, m, slots[i], share)
			continue
		}
		breakShare(tx, name, m, slots[i], share, why, cmd.GetNow())
	}
	grantToWaiters(tx, grantAndSave(tx, name, m)...)
	return result, nil
}

// stillStopping rejects a break that finds only holds that are broken already.
func stillStopping() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_NOT_HELD, "the mutex was broken already, and waits for its holder to stop; --now ends that wait")
}

// recordBreak keeps who broke a mutex, why, and from whom (promise R6).
func recordBreak(tx core.Tx, name string, m *storagev1.MutexRecord, why *logv1.MutexBreak, token int64, victim *logv1.Card) {
	if m.LastBreak != nil {
		core.ClearTimer(tx, core.Clock(m.BreakForgetMs), timerMutexBreak, core.NameColumn(name))
	}
	why.Token, why.AtMs, why.Holder = token, tx.WallMS(), victim
	m.LastBreak = why
	m.BreakForgetMs = int64(tx.Clock() + breakMemory)
	core.SetTimer(tx, core.Clock(m.BreakForgetMs), timerMutexBreak, core.NameColumn(name))
}

// forgetBreak drops the record of a break that is a day old.
func forgetBreak(tx core.Tx, name string, due core.Clock) {
	m := loadMutex(tx, name)
	if m.LastBreak == nil || core.Clock(m.BreakForgetMs) != due {
		return
	}
	m.LastBreak, m.BreakForgetMs = nil, 0
	saveMutex(tx, name, m)
}

// delayHold makes the end of an exclusive hold wait for its release.
func delayHold(tx core.Tx, name string, m *storagev1.MutexRecord) {
	m.Broken = &storagev1.BrokenHold{LeaseId: m.LeaseId, Token: m.Token, Count: m.Count, LockDelayUntilMs: lockDelayEnd(tx, m.LockDelayMs)}
	m.LockDelayMs = max(m.LockDelayMs, core.StopTime(tx, m.LeaseId))
	core.Own(tx, m.LeaseId, ownedBrokenMutex, core.NameColumn(name))
}

// delayShare is delayHold for a share.
func delayShare(tx core.Tx, name string, slot uint32, share *storagev1.MutexShareRecord) {
	share.Broken = &storagev1.BrokenHold{LeaseId: share.LeaseId, Token: share.Token, Count: 1, LockDelayUntilMs: lockDelayEnd(tx, share.LockDelayMs)}
	share.LockDelayMs = max(share.LockDelayMs, core.StopTime(tx, share.LeaseId))
	core.Own(tx, share.LeaseId, ownedBrokenShare, brokenShareColumns(name, slot))
}

func lockDelayEnd(tx core.Tx, delayMS int64) int64 {
	if delayMS == 0 {
		return 0
	}
	return int64(core.Later(tx, delayMS))
}

// releaseBroken handles the release of a broken hold, and reports whether its mutex waited for the release.
func releaseBroken(tx core.Tx, m *storagev1.MutexRecord, hold *logv1.HoldRef) bool {
	name, slot := hold.GetName(), hold.GetSlot()
	releases := func(b *storagev1.BrokenHold) bool {
		return b != nil && b.Token == hold.GetToken() && core.CheckHolder(tx, b.LeaseId) == nil
	}
	if slot == 0 && releases(m.Broken) {
		tx.NextRevision()
		if m.Broken.Count--; m.Broken.Count > 0 {
			saveMutex(tx, name, m)
		} else {
			holderStopped(tx, name, m)
		}
		return true
	}
	share := loadShare(tx, name, slot)
	if !releases(share.GetBroken()) {
		return false
	}
	tx.NextRevision()
	sharerStopped(tx, name, m, slot, share)
	return true
}

// holderStopped shortens the delay of a broken hold to its lock-delay.
func holderStopped(tx core.Tx, name string, m *storagev1.MutexRecord) {
	until := core.Clock(m.Broken.LockDelayUntilMs)
	if until <= tx.Clock() {
		endDelay(tx, name, m)
		return
	}
	stopDelay(tx, name, m)
	m.DelayedUntilMs = int64(until)
	core.SetTimer(tx, until, timerMutexDelay, core.NameColumn(name))
	saveMutex(tx, name, m)
}

// sharerStopped is holderStopped for a share.
func sharerStopped(tx core.Tx, name string, m *storagev1.MutexRecord, slot uint32, share *storagev1.MutexShareRecord) {
	until := core.Clock(share.Broken.LockDelayUntilMs)
	if until <= tx.Clock() {
		stopShareDelay(tx, name, m, slot, share)
		grantToWaiters(tx, grantAndSave(tx, name, m)...)
		return
	}
	core.ClearTimer(tx, core.Clock(share.DelayedUntilMs), timerShareDelay, shareColumns(name, slot))
	core.Disown(tx, share.Broken.LeaseId, ownedBrokenShare, brokenShareColumns(name, slot))
	share.Broken, share.DelayedUntilMs = nil, int64(until)
	core.SetTimer(tx, until, timerShareDelay, shareColumns(name, slot))
	core.Save(tx, shareKey(tx, name, slot), share)
}

// loseBrokenMutex shortens the delay of a broken hold if its session was closed. After an expiry, the delay
// continues.
func loseBrokenMutex(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	m := loadMutex(tx, p.Name)
	if end.Clean {
		holderStopped(tx, p.Name, m)
		return
	}
	m.Broken = nil
	saveMutex(tx, p.Name, m)
}

// loseBrokenShare is loseBrokenMutex for a share.
func loseBrokenShare(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	m, share := loadMutex(tx, p.Name), loadShare(tx, p.Name, p.Slot)
	if end.Clean {
		sharerStopped(tx, p.Name, m, p.Slot, share)
		return
	}
	share.Broken = nil
	core.Save(tx, shareKey(tx, p.Name, p.Slot), share)
}
