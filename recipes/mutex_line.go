package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// This file moves a mutex from one holder to the next. The cost does not depend on the
// number of waiters: finding the first one is one seek, a place in line is one record,
// and the mutex's own record has their number.

func mutexKey(r Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Mutex), name)
}

var mutexLine = line[*storagev1.MutexWaiterRecord]{
	places: keys.MutexWaiter,
	wait:   ownedMutexWait,
	bound:  timerMutexWait,
	blank:  func() *storagev1.MutexWaiterRecord { return &storagev1.MutexWaiterRecord{} },
	until:  (*storagev1.MutexWaiterRecord).GetUntilMs,
	owned:  ownedPlace,
}

// loadMutex returns the record of a mutex. A name without a record is a free mutex.
func loadMutex(r Reader, name string) *storagev1.MutexRecord {
	m := &storagev1.MutexRecord{}
	load(r, mutexKey(r, name), m)
	return m
}

// saveMutex writes the record of a mutex, or removes it if it is empty.
func saveMutex(tx Tx, name string, m *storagev1.MutexRecord) {
	if mutexIsFree(m) && m.Waiting == 0 && m.DelayedUntilMs == 0 && m.LastBreak == nil && !m.Limited {
		tx.Delete(mutexKey(tx, name))
		return
	}
	save(tx, mutexKey(tx, name), m)
}

// mutexIsFree reports whether nobody has any of a mutex.
func mutexIsFree(m *storagev1.MutexRecord) bool { return m.LeaseId == 0 && m.Used == 0 }

// dropMutexWaiter ends a wait without a grant. It does nothing if the wait has ended.
func dropMutexWaiter(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	p := mutexLine.drop(tx, name, ticket, outcome, detail)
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
		handOn(tx, name) // it may have stood before others who have room
	}
	handOn(tx, stopKeeping(tx, p, name)...)
}

// headIsAlive reports whether the first place in line is that of a live session. If it is
// not, the end of that session, which follows, looks again: so a thousand dead waiters are
// not passed a thousand times.
func headIsAlive(r Reader, name string, m *storagev1.MutexRecord) bool {
	if m.Waiting == 0 {
		return false
	}
	head := mutexLine.head(r, name)
	return head != nil && leaseExists(r, head.waiter.LeaseId)
}

// holdMutex makes a waiter the only holder. The token is the command's revision, so it is
// larger than all earlier tokens (promise R2).
func holdMutex(tx Tx, name string, m *storagev1.MutexRecord, waiter *storagev1.MutexWaiterRecord, ticket int64) {
	m.LeaseId = waiter.LeaseId
	m.Token = int64(tx.NextRevision())
	m.Count = 1
	m.Card = stamped(tx, waiter.Card)
	m.LockDelayMs = waiter.LockDelayMs
	m.Ticket = ticket
	m.Ask = waiter.Ask
	own(tx, m.LeaseId, ownedMutex, nameColumn(name))
}

// endHold frees a mutex and hands it on in the same commit (promise R1). If the hold did not
// end cleanly and has a lock-delay, the mutex stays free for that time instead.
func endHold(tx Tx, name string, m *storagev1.MutexRecord, clean bool) {
	freeHold(tx, name, m, clean)
	more := handOver(tx, name, m)
	if mutexIsFree(m) {
		emitMutex(tx, name, m)
	}
	handOn(tx, more...)
}

// freeHold is endHold without the next holder.
func freeHold(tx Tx, name string, m *storagev1.MutexRecord, clean bool) {
	delay := m.LockDelayMs
	tx.NextRevision()
	emitEnded(tx, &queryv1.EndedHold{Name: name, Token: m.Token, LeaseId: m.LeaseId, Card: m.Card, Contended: m.Waiting > 0})
	disown(tx, m.LeaseId, ownedMutex, nameColumn(name))
	retireTicket(tx, m.Ticket)
	clearHold(m)
	if !clean && delay > 0 {
		m.DelayedUntilMs = int64(later(tx, delay))
		setTimer(tx, Clock(m.DelayedUntilMs), timerMutexDelay, nameColumn(name))
	}
}

func clearHold(m *storagev1.MutexRecord) {
	m.LeaseId, m.Token, m.Count, m.Card, m.LockDelayMs, m.Ticket, m.Ask = 0, 0, 0, nil, 0, 0, 0
	m.Upgradable = 0
}

// handOn grants mutexes to those in line who have room in them, and so on with the mutexes
// in which this gave room to others.
func handOn(tx Tx, names ...string) {
	for len(names) > 0 {
		names = append(names[1:], handOver(tx, names[0], loadMutex(tx, names[0]))...)
	}
}

// handOver does so for one mutex, saves it, and returns those to go on with.
func handOver(tx Tx, name string, m *storagev1.MutexRecord) (more []string) {
	had := m.LeaseId
	more = serve(tx, name, m)
	more = append(more, serveSharers(tx, name, m)...)
	saveMutex(tx, name, m)
	if had == 0 && m.LeaseId != 0 {
		emitMutex(tx, name, m)
	}
	return more
}

// serve grants a mutex to those in line, in their order, until the next one has no room in it.
// Nobody passes another. It returns the other mutexes of which a part was granted: there may be
// room now for more who share them.
func serve(tx Tx, name string, m *storagev1.MutexRecord) (more []string) {
	for m.Waiting > 0 && m.LeaseId == 0 && (m.DelayedUntilMs == 0 || m.KeptFor != 0) {
		if m.Upgrade != 0 {
			if !grantUpgrade(tx, name, m) {
				return more
			}
			continue
		}
		next, dropped := mutexLine.next(tx, name)
		for _, p := range dropped {
			m.Waiting--
			forgetKeeps(tx, p)
			more = append(more, stopKeeping(tx, p, name)...)
		}
		if next == nil || m.KeptFor != 0 && m.KeptFor < next.ticket {
			return more
		}
		switch refusal := overLimit(tx, next.waiter.GetParts(), name, m); {
		case refusal != nil:
			m.Waiting--
			forgetKeeps(tx, next)
			mutexLine.drop(tx, name, next.ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, refusal.GetDetail())
			more = append(more, stopKeeping(tx, next, name)...)
		case !fits(m, partOf(name, next.waiter)):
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

// The limits of serveSharers are low, because one command can hand a mutex over many times.
const (
	maxKeepers        = 100 // waits that keep a hold of the mutex, in any queue
	maxBlockedSharers = 10  // those in its own queue that cannot pass
)

// serveSharers grants a mutex to the waiters that keep a share of it and fit. They pass the others,
// who may be waiting for that share to end (M15).
func serveSharers(tx Tx, name string, m *storagev1.MutexRecord) (more []string) {
	if m.Waiting == 0 || m.Used == 0 || !since(tx, format15) {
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
		p := mutexLine.find(tx, name, ticket)
		w := p.waiter
		if partOf(name, w).GetUnits() > 0 && mayHave(tx, name, m, w, ticket) && sharesAlready(tx, name, w) &&
			leaseExists(tx, w.LeaseId) && overLimit(tx, w.GetParts(), name, m) == nil {
			others, _ := giveTurn(tx, name, m, p)
			more = append(more, others...)
		} else if blocked++; blocked == maxBlockedSharers {
			break
		}
	}
	return more
}

// giveTurn grants the request of a waiter that fits a mutex, or moves it to the queue of another of
// its mutexes that is busy. more is as for serve.
func giveTurn(tx Tx, name string, m *storagev1.MutexRecord, p *place[*storagev1.MutexWaiterRecord]) (more []string, granted bool) {
	if busy := busyPart(tx, p.waiter, p.ticket, name); busy != "" {
		keepWhileWaiting(tx, name, m, p, busy)
		return nil, false
	}
	mutexLine.remove(tx, name, p)
	forgetKeeps(tx, p)
	m.Waiting--
	slots, more := takeParts(tx, p.waiter, p.ticket, name, m)
	closeTicket(tx, p.ticket, &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED,
		Token:   int64(tx.NextRevision()),
		Slots:   slots,
	})
	return more, true
}

// loseMutex ends the hold of a session that ends.
func loseMutex(tx Tx, p possession, end sessionEnd) {
	m := loadMutex(tx, p.name)
	if m.LeaseId != end.leaseID {
		panic(fmt.Sprintf("recipes: lease %d owns mutex %q, which lease %d holds", end.leaseID, p.name, m.LeaseId))
	}
	emitLostMutex(tx, p.name, mutexHold(tx, m), end.cause, end.reason(), "")
	endHold(tx, p.name, m, end.clean)
}

// endLockDelay grants a mutex to the next in line after its lock-delay.
func endLockDelay(tx Tx, name string) {
	m := loadMutex(tx, name)
	if m.DelayedUntilMs == 0 || Clock(m.DelayedUntilMs) > tx.Clock() {
		return
	}
	endDelay(tx, name, m)
}

func endDelay(tx Tx, name string, m *storagev1.MutexRecord) {
	stopDelay(tx, name, m)
	handOn(tx, handOver(tx, name, m)...)
}

// stopDelay disarms a mutex's delay, whether it is a lock-delay or keeps the mutex for somebody.
func stopDelay(tx Tx, name string, m *storagev1.MutexRecord) {
	if m.DelayedUntilMs != 0 {
		clearTimer(tx, Clock(m.DelayedUntilMs), timerMutexDelay, nameColumn(name))
		m.DelayedUntilMs, m.KeptFor = 0, 0
	}
	if m.Broken != nil {
		disown(tx, m.Broken.LeaseId, ownedBrokenMutex, nameColumn(name))
		m.Broken = nil
	}
}
