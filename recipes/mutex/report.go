package mutex

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file describes holds to clients: in results, events and rejections.

// mutexHold returns the exclusive hold of a mutex, or nil.
func mutexHold(r core.Reader, m *storagev1.MutexRecord) *queryv1.MutexHold {
	if m.LeaseId == 0 {
		return nil
	}
	return &queryv1.MutexHold{
		Token:       m.Token,
		LeaseId:     m.LeaseId,
		Count:       m.Count,
		Card:        m.Card,
		ExpiresInMs: core.ExpiresIn(r, m.LeaseId),
		LockDelayMs: m.LockDelayMs,
		TimeLimitMs: m.TimeLimit.GetLimitMs(),
		TimeLeftMs:  core.TimeLeft(r, m.TimeLimit),
	}
}

// shareHold returns a shared hold.
func shareHold(r core.Reader, slot uint32, share *storagev1.MutexShareRecord) *queryv1.MutexHold {
	hold := &queryv1.MutexHold{
		Token:       share.Token,
		LeaseId:     share.LeaseId,
		Card:        share.Card,
		LockDelayMs: share.LockDelayMs,
		Units:       share.Units,
		Slot:        slot,
		TimeLimitMs: share.TimeLimit.GetLimitMs(),
		TimeLeftMs:  core.TimeLeft(r, share.TimeLimit),
	}
	if share.LeaseId == 0 {
		hold.DelayedForMs = max(1, share.DelayedUntilMs-int64(r.Clock()))
		return hold
	}
	hold.Count, hold.ExpiresInMs = 1, core.ExpiresIn(r, share.LeaseId)
	return hold
}

// mutexIsTaken returns the refusal for a caller that does not wait.
func mutexIsTaken(r core.Reader, name string, m *storagev1.MutexRecord) *logv1.Refusal {
	if m.Limited && m.Limit == 0 {
		return core.Refuse(logv1.Reason_REASON_HELD, "an administrator's limit lets nobody have the mutex")
	}
	if m.KeptFor != 0 {
		return &logv1.Refusal{
			Reason:       logv1.Reason_REASON_LOCK_DELAY,
			Detail:       "the mutex is kept for a moment for a request that waits for others, too",
			RetryAfterMs: max(0, m.DelayedUntilMs-int64(r.Clock())),
		}
	}
	if m.Used > 0 {
		refusal := core.Refuse(logv1.Reason_REASON_HELD, "others share the mutex, and there is no room for this request")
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
		RetryAfterMs: core.ExpiresIn(r, m.LeaseId),
	}
}

// emitMutex emits the exclusive hold of a mutex, or that the mutex is free.
func emitMutex(tx core.Tx, name string, m *storagev1.MutexRecord) {
	emitHold(tx, name, mutexHold(tx, m))
}

func emitHold(tx core.Tx, name string, hold *queryv1.MutexHold) {
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Mutex{Mutex: &queryv1.MutexEvent{Name: name, Hold: hold}}})
}

// emitLostMutex notifies a holder that it has lost its hold.
func emitLostMutex(tx core.Tx, name string, hold *queryv1.MutexHold, cause, reason, actor string) {
	core.EmitLost(tx, &queryv1.LostEvent{
		Kind:    queryv1.LostEvent_KIND_MUTEX,
		Name:    name,
		Token:   hold.Token,
		Slot:    hold.Slot,
		LeaseId: hold.LeaseId,
		Cause:   cause,
		Reason:  reason,
		Actor:   actor,
	})
}
