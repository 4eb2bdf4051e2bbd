package translate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Mutex returns a mutex, with its holder and its line, for the API.
func Mutex(m *queryv1.MutexInfo) *conclavev1.Mutex {
	if m == nil {
		return nil
	}
	out := &conclavev1.Mutex{
		Name:       m.GetName(),
		Waiters:    Each(m.GetWaiters(), mutexWaiter),
		Waiting:    m.GetWaiting(),
		DelayedFor: OptionalDuration(m.GetDelayedForMs()),
		Sharers:    Each(m.GetSharers(), mutexHold),
		Used:       m.GetUsed(),
		Limit:      m.Limit,
	}
	if hold := m.GetHold(); hold != nil {
		out.Hold = mutexHold(hold)
	}
	if broken := m.GetLastBreak(); broken != nil {
		out.LastBreak = &conclavev1.MutexBreak{
			Token:    broken.GetToken(),
			Actor:    broken.GetActor(),
			User:     broken.GetUser(),
			Reason:   broken.GetReason(),
			At:       Timestamp(broken.GetAtMs()),
			Holder:   Card(broken.GetHolder()),
			TimedOut: broken.GetTimedOut(),
		}
	}
	return out
}

func mutexHold(hold *queryv1.MutexHold) *conclavev1.MutexHold {
	return &conclavev1.MutexHold{
		Token:      hold.GetToken(),
		LeaseId:    hold.GetLeaseId(),
		Count:      hold.GetCount(),
		Card:       Card(hold.GetCard()),
		ExpiresIn:  OptionalDuration(hold.GetExpiresInMs()),
		Units:      hold.GetUnits(),
		Slot:       hold.GetSlot(),
		DelayedFor: OptionalDuration(hold.GetDelayedForMs()),
		WaitsFor:   hold.GetWaitsFor(),
		TimeLimit:  timeLimit(hold.GetTimeLimitMs(), hold.GetTimeLeftMs()),
	}
}

func timeLimit(limitMS, leftMS int64) *conclavev1.TimeLimit {
	if limitMS == 0 {
		return nil
	}
	return &conclavev1.TimeLimit{Limit: Duration(limitMS), Remaining: Duration(leftMS)}
}

func mutexWaiter(w *queryv1.MutexWaiter) *conclavev1.MutexWaiter {
	return &conclavev1.MutexWaiter{
		Position: w.GetPosition(),
		Ticket:   w.GetTicket(),
		LeaseId:  w.GetLeaseId(),
		Card:     Card(w.GetCard()),
		Parts:    Each(w.GetParts(), lockPart),
	}
}

func lockPart(p *logv1.LockPart) *conclavev1.LockPart {
	return &conclavev1.LockPart{Name: p.GetName(), Units: p.GetUnits(), Room: p.GetRoom(), Upgradable: p.GetUpgradable()}
}

// LogLockPart returns a part of a request for mutexes in the terms of the log.
func LogLockPart(p *conclavev1.LockPart) *logv1.LockPart {
	return &logv1.LockPart{Name: p.GetName(), Units: p.GetUnits(), Room: p.GetRoom(), Upgradable: p.GetUpgradable()}
}

// HoldRef returns the name of a hold for the API.
func HoldRef(h *logv1.HoldRef) *conclavev1.HoldRef {
	return &conclavev1.HoldRef{Name: h.GetName(), Slot: h.GetSlot(), Token: h.GetToken()}
}

// LogHoldRef returns the name of a hold in the terms of the log.
func LogHoldRef(h *conclavev1.HoldRef) *logv1.HoldRef {
	return &logv1.HoldRef{Name: h.GetName(), Slot: h.GetSlot(), Token: h.GetToken()}
}

// Blocked returns a session of a circle for the API.
func Blocked(b *logv1.Blocked) *conclavev1.Blocked {
	return &conclavev1.Blocked{Card: Card(b.GetCard()), LeaseId: b.GetLeaseId(), Holds: b.GetHolds(), WaitsFor: b.GetWaitsFor()}
}
