package mutex

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file has the wait queue of a mutex, and moves the mutex from one holder to the next. The cost does
// not depend on the number of waiters: finding the first waiter is one seek, each waiter is one record, and the
// mutex's own record has their number.

// waitForMutex adds a request to the wait queue, unless its wait could not end.
func waitForMutex(tx core.Tx, name string, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, waitMS int64) (int64, *logv1.Refusal) {
	if refusal := checkCycle(tx, name, w); refusal != nil {
		return 0, refusal
	}
	w.UntilMs = core.WaitUntil(tx, waitMS)
	p := mutexWaiters.Join(tx, name, 0, w)
	rememberKeeps(tx, name, p)
	m.Waiting++
	saveMutex(tx, name, m)
	return p.Ticket, nil
}

// dropMutexWaiter ends a wait without a grant. It does nothing if the wait has ended.
func dropMutexWaiter(tx core.Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	p := mutexWaiters.Drop(tx, name, ticket, outcome, detail)
	if p == nil {
		return
	}
	forgetKeeps(tx, p)
	m := loadMutex(tx, name)
	m.Waiting--
	if m.Upgrade == ticket {
		m.Upgrade = 0
	}
	saveMutex(tx, name, m)
	if m.Used > 0 && headIsAlive(tx, name, m) {
		grantToWaiters(tx, name) // it may have stood before others that fit
	}
	grantToWaiters(tx, endReservations(tx, p, name)...)
}

// headIsAlive reports whether the first waiter has a live session. If its session has expired,
// the removal of that session examines the queue again. So a thousand expired waiters are
// not skipped a thousand times.
func headIsAlive(r core.Reader, name string, m *storagev1.MutexRecord) bool {
	if m.Waiting == 0 {
		return false
	}
	head := mutexWaiters.Head(r, name)
	return head != nil && core.LeaseAlive(r, head.Waiter.LeaseId)
}

// grantToWaiters grants mutexes to the waiters that fit them, and so on with the mutexes
// in which this freed capacity for others.
func grantToWaiters(tx core.Tx, names ...string) {
	for len(names) > 0 {
		names = append(names[1:], grantAndSave(tx, names[0], loadMutex(tx, names[0]))...)
	}
}

// grantAndSave grants one mutex to its waiters and saves it. It returns the mutexes to examine next.
func grantAndSave(tx core.Tx, name string, m *storagev1.MutexRecord) (more []string) {
	had := m.LeaseId
	more = grantInOrder(tx, name, m)
	more = append(more, grantToSharers(tx, name, m)...)
	saveMutex(tx, name, m)
	if had == 0 && m.LeaseId != 0 {
		emitMutex(tx, name, m)
	}
	return more
}

// grantInOrder grants a mutex to its waiters, in their order, until the next one does not fit.
// Nobody passes another. It returns the other mutexes of which a part was granted: there may be
// capacity now for further sharers.
func grantInOrder(tx core.Tx, name string, m *storagev1.MutexRecord) (more []string) {
	for m.Waiting > 0 && m.LeaseId == 0 && (m.DelayedUntilMs == 0 || m.KeptFor != 0) {
		if m.Upgrade != 0 {
			if !grantUpgrade(tx, name, m) {
				return more
			}
			continue
		}
		next, dropped := mutexWaiters.Next(tx, name)
		for _, p := range dropped {
			m.Waiting--
			forgetKeeps(tx, p)
			more = append(more, endReservations(tx, p, name)...)
		}
		if next == nil || m.KeptFor != 0 && m.KeptFor < next.Ticket {
			return more
		}
		switch refusal := overLimit(tx, next.Waiter.GetParts(), name, m); {
		case refusal != nil:
			m.Waiting--
			forgetKeeps(tx, next)
			mutexWaiters.Drop(tx, name, next.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, refusal.GetDetail())
			more = append(more, endReservations(tx, next, name)...)
		case !fits(m, partOf(name, next.Waiter)):
			return more
		default:
			others, granted := giveTurn(tx, name, m, next)
			if more = append(more, others...); !granted {
				return more
			}
		}
	}
	return more
}

// The limits of grantToSharers are low, because one command can hand a mutex over many times.
const (
	maxKeepers        = 100 // waits that keep a hold of the mutex, in any queue
	maxBlockedSharers = 10  // those in its own queue that cannot pass
)

// grantToSharers grants a mutex to the waiters that keep a share of it and fit. They pass the others,
// who may be waiting for that share to end (M15).
func grantToSharers(tx core.Tx, name string, m *storagev1.MutexRecord) (more []string) {
	if m.Waiting == 0 || m.Used == 0 || !core.Since(tx, core.Format15) {
		return nil
	}
	var tickets []int64
	examined := 0
	scanKeptTickets(tx, name, func(ticket int64, at string) bool {
		if at == name {
			tickets = append(tickets, ticket)
		}
		examined++
		return examined < maxKeepers
	})
	blocked := 0
	for _, ticket := range tickets {
		p := mutexWaiters.Find(tx, name, ticket)
		w := p.Waiter
		if partOf(name, w).GetUnits() > 0 && mayHave(tx, name, m, w, ticket) && sharesAlready(tx, name, w) &&
			core.LeaseAlive(tx, w.LeaseId) && overLimit(tx, w.GetParts(), name, m) == nil {
			others, _ := giveTurn(tx, name, m, p)
			more = append(more, others...)
		} else if blocked++; blocked == maxBlockedSharers {
			break
		}
	}
	return more
}

// giveTurn grants the request of a waiter that fits a mutex, or moves it to the queue of another of
// its mutexes that is busy. more is as for grantInOrder.
func giveTurn(tx core.Tx, name string, m *storagev1.MutexRecord, p *core.Queued[*storagev1.MutexWaiterRecord]) (more []string, granted bool) {
	if busy := busyPart(tx, p.Waiter, p.Ticket, name); busy != "" {
		reserveWhileWaiting(tx, name, m, p, busy)
		return nil, false
	}
	mutexWaiters.Remove(tx, name, p)
	forgetKeeps(tx, p)
	m.Waiting--
	slots, more := takeParts(tx, p.Waiter, p.Ticket, name, m)
	core.CloseTicket(tx, p.Ticket, &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED,
		Token:   int64(tx.NextRevision()),
		Slots:   slots,
	})
	return more, true
}

// grantUpgrade makes the waiting upgrade exclusive if nobody else shares the mutex any more.
func grantUpgrade(tx core.Tx, name string, m *storagev1.MutexRecord) bool {
	p := mutexWaiters.Find(tx, name, m.Upgrade)
	slot := p.Waiter.Upgrades - 1
	share := loadShare(tx, name, slot)
	if m.Used != share.Units || !core.LeaseAlive(tx, share.LeaseId) {
		return false
	}
	mutexWaiters.Remove(tx, name, p)
	forgetKeeps(tx, p)
	m.Waiting--
	m.Upgrade = 0
	makeExclusive(tx, name, m, slot, share, p.Ticket)
	core.CloseTicket(tx, p.Ticket, &storagev1.TicketRecord{Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED, Token: m.Token})
	return true
}

// A mutex is reserved for a request that waits for others, too: this long at first, and twice
// as long each time. Without an end, a program that locks the mutexes one by one
// could deadlock with the request.
const (
	firstReservationMS = 100
	maxReservationMS   = 60_000
)

// reserveWhileWaiting reserves a mutex for a request that fits it, but not yet the mutex busy,
// and moves the request to the queue of busy. The record has the reservation in KeptFor.
func reserveWhileWaiting(tx core.Tx, name string, m *storagev1.MutexRecord, p *core.Queued[*storagev1.MutexWaiterRecord], busy string) {
	mutexWaiters.Remove(tx, name, p)
	m.Waiting--
	p.Waiter.PatienceMs = min(max(2*p.Waiter.PatienceMs, firstReservationMS), maxReservationMS)
	stopDelay(tx, name, m)
	m.KeptFor = p.Ticket
	m.DelayedUntilMs = int64(core.Later(tx, p.Waiter.PatienceMs))
	core.SetTimer(tx, core.Clock(m.DelayedUntilMs), timerMutexDelay, core.NameColumn(name))

	mutexWaiters.Insert(tx, busy, p)
	rememberKeeps(tx, busy, p)
	other := loadMutex(tx, busy)
	other.Waiting++
	saveMutex(tx, busy, other)
}

// endReservations frees the mutexes, other than at, that were reserved for a request
// which does not wait any more, and returns them.
func endReservations(tx core.Tx, p *core.Queued[*storagev1.MutexWaiterRecord], at string) (free []string) {
	if len(p.Waiter.GetParts()) < 2 {
		return nil
	}
	for _, part := range p.Waiter.GetParts() {
		name := part.GetName()
		if name == at {
			continue
		}
		if m := loadMutex(tx, name); m.KeptFor == p.Ticket {
			stopDelay(tx, name, m)
			saveMutex(tx, name, m)
			free = append(free, name)
		}
	}
	return free
}

// endHold frees a mutex and hands it on in the same commit (promise R1). If the hold did not
// end cleanly and has a lock-delay, the mutex stays free for that time instead.
func endHold(tx core.Tx, name string, m *storagev1.MutexRecord, clean bool) {
	freeHold(tx, name, m, clean)
	more := grantAndSave(tx, name, m)
	if mutexIsFree(m) {
		emitMutex(tx, name, m)
	}
	grantToWaiters(tx, more...)
}

func endDelay(tx core.Tx, name string, m *storagev1.MutexRecord) {
	stopDelay(tx, name, m)
	grantToWaiters(tx, grantAndSave(tx, name, m)...)
}
