package mutex

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// AcquireMutex takes a mutex for a request, or a position in its wait queue. Unless the request is separate, its session is
// the holder, and has at most one hold or wait.
func AcquireMutex(tx core.Tx, cmd *logv1.AcquireMutex) (*logv1.AcquireMutexResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := core.CheckSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	m := loadMutex(tx, name)
	if releaseMutexEarly(tx, name, m) {
		m = loadMutex(tx, name)
	}
	if cmd.GetSeparate() {
		inside := func(hold *logv1.HoldRef) bool { return hold.GetName() == name && hold.GetToken() == m.Token }
		if cmd.GetReentrant() && m.LeaseId == leaseID && slices.ContainsFunc(cmd.GetKeeps(), inside) {
			return reenterMutex(tx, m, cmd)
		}
	} else if m.LeaseId == leaseID {
		return reenterMutex(tx, m, cmd)
	} else if ticket := mutexWaiters.TicketOf(tx, name, leaseID); ticket != 0 {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_WAITING,
			Detail: "this session waits for the mutex already",
			Token:  ticket,
		}
	}

	waiter := &storagev1.MutexWaiterRecord{
		LeaseId:     leaseID,
		Card:        core.HolderCard(tx, leaseID, cmd.GetCard()),
		LockDelayMs: cmd.GetLockDelayMs(),
		Separate:    cmd.GetSeparate(),
		TimeLimitMs: cmd.GetTimeLimitMs(),
	}
	switch {
	case mayHave(tx, name, m, waiter, core.NewestTicket):
		holdMutex(tx, name, m, waiter, 0)
		saveMutex(tx, name, m)
		emitMutex(tx, name, m)
		return &logv1.AcquireMutexResult{Token: m.Token, Count: m.Count, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
	case cmd.GetWaitMs() == 0:
		return nil, mutexIsTaken(tx, name, m)
	}
	waiter.Keeps = ownHolds(tx, cmd.GetKeeps())
	ticket, refusal := waitForMutex(tx, name, m, waiter, cmd.GetWaitMs())
	if refusal != nil {
		return nil, refusal
	}
	return &logv1.AcquireMutexResult{Ticket: ticket, Position: m.Waiting, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
}

// reenterMutex answers a session that already holds the mutex.
func reenterMutex(tx core.Tx, m *storagev1.MutexRecord, cmd *logv1.AcquireMutex) (*logv1.AcquireMutexResult, *logv1.Refusal) {
	if !cmd.GetReentrant() {
		return nil, &logv1.Refusal{
			Reason: logv1.Reason_REASON_ALREADY_HELD,
			Detail: "this session holds the mutex already",
			Token:  m.Token,
		}
	}
	if limit := cmd.GetTimeLimitMs(); limit != 0 && limit != m.TimeLimit.GetLimitMs() {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a re-entry cannot change the time limit of its hold")
	}
	m.Count++
	saveMutex(tx, cmd.GetName(), m)
	return &logv1.AcquireMutexResult{Token: m.Token, Count: m.Count, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
}

// AcquireLocks takes several mutexes, or parts of them, in one commit, or waits in the queue of
// one that it does not fit. The waiter moves from queue to queue, always where its ticket
// belongs, and holds nothing meanwhile.
func AcquireLocks(tx core.Tx, cmd *logv1.AcquireLocks) (*logv1.AcquireLocksResult, *logv1.Refusal) {
	if refusal := core.CheckSession(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	if refusal := checkParts(tx, cmd); refusal != nil {
		return nil, refusal
	}
	for _, part := range cmd.GetParts() {
		releaseMutexEarly(tx, part.GetName(), loadMutex(tx, part.GetName()))
	}
	w := &storagev1.MutexWaiterRecord{
		LeaseId:     cmd.GetLeaseId(),
		Card:        core.HolderCard(tx, cmd.GetLeaseId(), cmd.GetCard()),
		LockDelayMs: cmd.GetLockDelayMs(),
		Parts:       cmd.GetParts(),
		Ask:         cmd.GetAsk(),
		Keeps:       ownHolds(tx, cmd.GetKeeps()),
		Separate:    cmd.GetSeparate(),
		TimeLimitMs: cmd.GetTimeLimitMs(),
	}
	busy := busyPart(tx, w, core.NewestTicket, "")
	if busy == "" {
		at := cmd.GetParts()[0].GetName()
		m := loadMutex(tx, at)
		slots, more := takeParts(tx, w, 0, at, m)
		saveMutex(tx, at, m)
		if m.LeaseId != 0 {
			emitMutex(tx, at, m)
		}
		grantToWaiters(tx, more...)
		return &logv1.AcquireLocksResult{Token: int64(tx.NextRevision()), Slots: slots, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
	}
	m := loadMutex(tx, busy)
	if cmd.GetWaitMs() == 0 {
		return nil, mutexIsTaken(tx, busy, m)
	}
	ticket, refusal := waitForMutex(tx, busy, m, w, cmd.GetWaitMs())
	if refusal != nil {
		return nil, refusal
	}
	return &logv1.AcquireLocksResult{Ticket: ticket, Position: m.Waiting, TimeLimitMs: cmd.GetTimeLimitMs()}, nil
}

// checkParts refuses a request that can never be granted.
func checkParts(r core.Reader, cmd *logv1.AcquireLocks) *logv1.Refusal {
	parts, seen := cmd.GetParts(), make(map[string]bool, len(cmd.GetParts()))
	if len(parts) == 0 || len(parts) > maxParts {
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request is for 1 to %d mutexes, not %d", maxParts, len(parts))
	}
	if cmd.GetAsk() == 0 {
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request for mutexes has a number above 0")
	}
	for _, part := range parts {
		name, units, capacity := part.GetName(), part.GetUnits(), part.GetRoom()
		switch {
		case name == "" || seen[name]:
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "mutex %q is asked for twice", name)
		case units < 0 || capacity < 0 || units > maxUsed || capacity > maxUsed || capacity > 0 && units > capacity:
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "%d units of mutex %q never fit into %d", units, name, min(capacity, maxUsed))
		case part.GetUpgradable() && units != 1:
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an upgradable reader of mutex %q takes 1 unit", name)
		}
		seen[name] = true
		m := loadMutex(r, name)
		if m.LeaseId == cmd.GetLeaseId() && units == 0 && !cmd.GetSeparate() {
			return &logv1.Refusal{
				Reason: logv1.Reason_REASON_ALREADY_HELD,
				Detail: "this session holds the mutex already",
				Token:  m.Token,
			}
		}
	}
	return overLimit(r, parts, "", nil)
}
