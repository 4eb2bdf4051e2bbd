package recipes

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// breakMemory is how long a forced break stays on record.
const breakMemory Clock = 24 * 60 * 60 * 1000

// AcquireMutex takes a mutex for a session, or a place in its line.
//
//	          grant                     release, clean end
//	FREE ───────────────▶ HELD ──────────────────────────────▶ FREE, or HELD
//	  ▲                     │ unclean end or break,             by the next in
//	  │ delay passed,       ▼ with a lock-delay                 line, in the
//	  └─ nobody waits ── DELAYED ── delay passed ─▶ HELD        same commit
func AcquireMutex(tx Tx, cmd *logv1.AcquireMutex) (*logv1.AcquireMutexResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := checkSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	m := loadMutex(tx, name)
	if releaseMutexEarly(tx, name, m) {
		m = loadMutex(tx, name)
	}
	if m.LeaseId == leaseID {
		return reenterMutex(tx, name, m, cmd.GetReentrant())
	}
	if ticket := mutexLine.ticketOf(tx, name, leaseID); ticket != 0 {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_WAITING,
			Detail: "this session waits for the mutex already",
			Token:  ticket,
		}
	}

	waiter := &storagev1.MutexWaiterRecord{
		LeaseId:     leaseID,
		Card:        sessionCard(tx, leaseID, cmd.GetCard()),
		LockDelayMs: cmd.GetLockDelayMs(),
	}
	switch {
	case mayHave(tx, name, m, waiter, newest):
		holdMutex(tx, name, m, waiter, 0)
		saveMutex(tx, name, m)
		emitMutex(tx, name, m)
		return &logv1.AcquireMutexResult{Token: m.Token, Count: m.Count}, nil
	case cmd.GetWaitMs() == 0:
		return nil, mutexIsTaken(tx, name, m)
	}
	waiter.Keeps = ownHolds(tx, cmd.GetKeeps())
	ticket, refusal := waitForMutex(tx, name, m, waiter, cmd.GetWaitMs())
	if refusal != nil {
		return nil, refusal
	}
	return &logv1.AcquireMutexResult{Ticket: ticket, Position: m.Waiting}, nil
}

// ReleaseMutex releases one count; the last one hands the mutex on.
func ReleaseMutex(tx Tx, cmd *logv1.ReleaseMutex) (*logv1.ReleaseMutexResult, *logv1.Refusal) {
	name := cmd.GetName()
	m := loadMutex(tx, name)
	if sessionEnding(tx, m.LeaseId) {
		m = &storagev1.MutexRecord{} // rejected as after its step
	}
	if refusal := checkMutexToken(m, cmd.GetToken()); refusal != nil {
		if m.Broken != nil && releaseBroken(tx, m, &logv1.HoldRef{Name: name, Token: cmd.GetToken()}) {
			return &logv1.ReleaseMutexResult{NextToken: m.Token, Refusal: refusal}, nil
		}
		return nil, refusal
	}
	if refusal := checkHolder(tx, m.LeaseId); refusal != nil {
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

// CancelAcquire leaves the line. If the wait has become a hold meanwhile, it releases
// the hold, so afterwards the caller neither waits nor holds. Canceling a wait that
// ended otherwise has no effect, as long as its ticket is remembered.
func CancelAcquire(tx Tx, cmd *logv1.CancelAcquire) (*logv1.CancelAcquireResult, *logv1.Refusal) {
	name, ticket := cmd.GetName(), cmd.GetTicket()
	if refusal := checkHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	m := loadMutex(tx, name)
	if ticket == 0 {
		ticket = mutexLine.ticketOf(tx, name, cmd.GetLeaseId())
	}
	if ticket == 0 && m.LeaseId == cmd.GetLeaseId() {
		ticket = m.Ticket
	}
	if ticket == 0 || !ticketKnown(tx, ticket) {
		return nil, refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such wait for the mutex")
	}
	if m.Ticket == ticket {
		endHold(tx, name, m, true)
		return &logv1.CancelAcquireResult{Released: true}, nil
	}
	dropMutexWaiter(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelAcquireResult{}, nil
}

// BreakMutex takes a mutex from its holder, or from those who share it, by force. The next holder
// waits for their release, or with Now only for their lock-delay. Breaking a mutex that is free in
// its lock-delay ends the delay.
func BreakMutex(tx Tx, cmd *logv1.BreakMutex) (*logv1.BreakMutexResult, *logv1.Refusal) {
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
		recordBreak(tx, name, m, cmd, m.Token, m.Card)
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
	recordBreak(tx, name, m, cmd, m.Token, m.Card)
	emitLostMutex(tx, name, mutexHold(tx, m), "broken", cmd.GetReason(), cmd.GetActor())
	if awaitsRelease(tx, m.LeaseId, cmd.GetNow()) {
		delayHold(tx, name, m)
	}
	endHold(tx, name, m, false)
	return &logv1.BreakMutexResult{BrokenToken: token, Holder: victim, NextToken: m.Token}, nil
}

// reenterMutex answers a session that already holds the mutex.
func reenterMutex(tx Tx, name string, m *storagev1.MutexRecord, counted bool) (*logv1.AcquireMutexResult, *logv1.Refusal) {
	if !counted {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_HELD,
			Detail: "this session holds the mutex already",
			Token:  m.Token,
		}
	}
	m.Count++
	saveMutex(tx, name, m)
	return &logv1.AcquireMutexResult{Token: m.Token, Count: m.Count}, nil
}

// breakShares takes a mutex from all who share it, or from those with a token and a slot.
func breakShares(tx Tx, cmd *logv1.BreakMutex, m *storagev1.MutexRecord) (*logv1.BreakMutexResult, *logv1.Refusal) {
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
		return nil, refuse(logv1.Reason_REASON_NOT_HELD, "nobody shares the mutex with that token and slot")
	}
	recordBreak(tx, name, m, cmd, shares[0].Token, shares[0].Card)
	result.BrokenToken, result.Holder = shares[0].Token, shares[0].Card
	for i, share := range shares {
		if share.LeaseId == 0 {
			stopShareDelay(tx, name, m, slots[i], share)
			continue
		}
		emitLostMutex(tx, name, shareHold(tx, slots[i], share), "broken", cmd.GetReason(), cmd.GetActor())
		if awaitsRelease(tx, share.LeaseId, cmd.GetNow()) {
			delayShare(tx, name, slots[i], share)
		}
		freeShare(tx, name, m, slots[i], share, false)
	}
	handOn(tx, handOver(tx, name, m)...)
	return result, nil
}

// mutexIsTaken returns the refusal for a caller that does not wait.
func mutexIsTaken(r Reader, name string, m *storagev1.MutexRecord) *logv1.Refusal {
	if m.Limited && m.Limit == 0 {
		return refuse(logv1.Reason_REASON_HELD, "an administrator's limit lets nobody have the mutex")
	}
	if m.KeptFor != 0 {
		return &logv1.Refusal{
			Reason:       logv1.Reason_REASON_LOCK_DELAY,
			Detail:       "the mutex is kept for a moment for a request that waits for others, too",
			RetryAfterMs: max(0, m.DelayedUntilMs-int64(r.Clock())),
		}
	}
	if m.Used > 0 {
		refusal := refuse(logv1.Reason_REASON_HELD, "others share the mutex, and there is no room for this request")
		if slot, share := firstShare(r, name); share != nil {
			hold := shareHold(r, slot, share)
			refusal.Token, refusal.Holder, refusal.RetryAfterMs = hold.Token, hold.Card, hold.ExpiresInMs
		}
		return refusal
	}
	if m.Broken != nil {
		return &logv1.Refusal{
			Reason:       logv1.Reason_REASON_LOCK_DELAY,
			Detail:       "the last hold was broken, and its holder has not released it yet",
			RetryAfterMs: max(0, m.DelayedUntilMs-int64(r.Clock())),
		}
	}
	if mutexIsFree(m) {
		return &logv1.Refusal{
			Reason:       logv1.Reason_REASON_LOCK_DELAY,
			Detail:       "the last holder was lost, and its lock-delay has not passed",
			RetryAfterMs: max(0, m.DelayedUntilMs-int64(r.Clock())),
		}
	}
	return &logv1.Refusal{
		Reason:       logv1.Reason_REASON_HELD,
		Detail:       "somebody else holds the mutex",
		Token:        m.Token,
		Holder:       m.Card,
		RetryAfterMs: expiresIn(r, m.LeaseId),
	}
}

// checkMutexToken refuses a token that is not that of the current hold. The name alone
// never releases anything.
func checkMutexToken(m *storagev1.MutexRecord, token int64) *logv1.Refusal {
	if mutexIsFree(m) {
		return refuse(logv1.Reason_REASON_NOT_HELD, "nobody holds the mutex")
	}
	if m.Token != token {
		refusal := refuse(logv1.Reason_REASON_STALE_TOKEN, "the mutex is held with another token")
		refusal.Token = m.Token
		return refusal
	}
	return nil
}

// recordBreak keeps who broke a mutex, why, and from whom (promise R6).
func recordBreak(tx Tx, name string, m *storagev1.MutexRecord, cmd *logv1.BreakMutex, token int64, victim *logv1.Card) {
	if m.LastBreak != nil {
		clearTimer(tx, Clock(m.BreakForgetMs), timerMutexBreak, nameColumn(name))
	}
	m.LastBreak = &logv1.MutexBreak{
		Token:  token,
		Actor:  cmd.GetActor(),
		User:   tx.Caller().Name,
		Reason: cmd.GetReason(),
		AtMs:   tx.WallMS(),
		Holder: victim,
	}
	m.BreakForgetMs = int64(tx.Clock() + breakMemory)
	setTimer(tx, Clock(m.BreakForgetMs), timerMutexBreak, nameColumn(name))
}

// forgetBreak drops the record of a break that is a day old.
func forgetBreak(tx Tx, name string, due Clock) {
	m := loadMutex(tx, name)
	if m.LastBreak == nil || Clock(m.BreakForgetMs) != due {
		return
	}
	m.LastBreak, m.BreakForgetMs = nil, 0
	saveMutex(tx, name, m)
}
