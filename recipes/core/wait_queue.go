package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A WaitQueue is where sessions wait for a named resource. Each waiter has a ticket, is owned
// by its session, and has a timer if the wait is bounded. The recipe counts the
// waiters, and decides which one is served and when. The cost of a waiter does not
// depend on the length of the queue.
type WaitQueue[W waiter] struct {
	Table  keys.Table // name, priority if ranked, ticket → the waiter's record
	Ranked bool       // higher priorities stand before lower ones
	Wait   OwnedKind
	Bound  TimerKind
	Blank  func() W
	Until  func(W) int64 // the log clock at which a wait ends, 0 if only with its session
	// Owned returns how a waiter's session owns its wait; nil if always as wait and ticket.
	Owned func(w W, name string, ticket int64) (OwnedKind, []byte)
}

// A waiter is a recipe's record of a waiting session.
type waiter interface {
	record
	GetLeaseId() int64
}

// Queued is a waiter with its position in a wait queue.
type Queued[W waiter] struct {
	Priority int32
	Ticket   int64
	Waiter   W
}

// Prefix returns the prefix of the keys of all waiters in a queue, which are in order.
func (l WaitQueue[W]) Prefix(r Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), l.Table), name)
}

// Key returns the key of a waiter's record.
func (l WaitQueue[W]) Key(r Reader, name string, priority int32, ticket int64) []byte {
	key := l.Prefix(r, name)
	if l.Ranked {
		key = keys.Inverted(key, priority)
	}
	return keys.I64(key, ticket)
}

// ownedItem returns how a waiter's session owns its wait.
func (l WaitQueue[W]) ownedItem(name string, p *Queued[W]) (OwnedKind, []byte) {
	if l.Owned != nil {
		return l.Owned(p.Waiter, name, p.Ticket)
	}
	return l.Wait, TicketColumns(name, p.Ticket)
}

// Join adds a waiter behind all others of its priority.
func (l WaitQueue[W]) Join(tx Tx, name string, priority int32, w W) *Queued[W] {
	p := &Queued[W]{Priority: priority, Ticket: openTicket(tx, priority), Waiter: w}
	l.Insert(tx, name, p)
	return p
}

// Insert adds a waiter where its ticket belongs.
func (l WaitQueue[W]) Insert(tx Tx, name string, p *Queued[W]) {
	Save(tx, l.Key(tx, name, p.Priority, p.Ticket), p.Waiter)
	kind, columns := l.ownedItem(name, p)
	Own(tx, p.Waiter.GetLeaseId(), kind, columns)
	if until := l.Until(p.Waiter); until != 0 {
		SetTimer(tx, Clock(until), l.Bound, TicketColumns(name, p.Ticket))
	}
}

// Remove removes a waiter from the queue. The caller closes its ticket.
func (l WaitQueue[W]) Remove(tx Tx, name string, p *Queued[W]) {
	tx.Delete(l.Key(tx, name, p.Priority, p.Ticket))
	kind, columns := l.ownedItem(name, p)
	Disown(tx, p.Waiter.GetLeaseId(), kind, columns)
	if until := l.Until(p.Waiter); until != 0 {
		ClearTimer(tx, Clock(until), l.Bound, TicketColumns(name, p.Ticket))
	}
}

// Find returns the waiter with a ticket, nil if that wait has ended.
func (l WaitQueue[W]) Find(r Reader, name string, ticket int64) *Queued[W] {
	p := &Queued[W]{Ticket: ticket, Waiter: l.Blank()}
	if l.Ranked {
		var rec storagev1.TicketRecord
		Load(r, TicketKey(r, ticket), &rec)
		p.Priority = rec.GetPriority()
	}
	if !Load(r, l.Key(r, name, p.Priority, ticket), p.Waiter) {
		return nil
	}
	return p
}

// Drop ends a wait without a grant, and returns its waiter, nil if it had ended.
func (l WaitQueue[W]) Drop(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) *Queued[W] {
	p := l.Find(tx, name, ticket)
	if p != nil {
		l.Remove(tx, name, p)
		CloseTicket(tx, ticket, &storagev1.TicketRecord{Outcome: outcome, Detail: detail})
	}
	return p
}

// First returns the first waiter whose session is alive, nil if there is none. An
// expired session stays in queue until a command removes it, but must get nothing.
func (l WaitQueue[W]) First(r Reader, name string) (first *Queued[W]) {
	l.Scan(r, name, func(p *Queued[W]) bool {
		if LeaseAlive(r, p.Waiter.GetLeaseId()) {
			first = p
		}
		return first == nil
	})
	return first
}

// maxSkipped is how many waiters of ended sessions stay in a queue when it is served.
const maxSkipped = 16

// Next is First for a queue that is about to be served. From format 9, if it has to skip more than
// maxSkipped waiters, it ends those waits and returns them. Otherwise a mass expiry would skip all
// of them again for each hold or claim that it releases.
func (l WaitQueue[W]) Next(tx Tx, name string) (next *Queued[W], dropped []*Queued[W]) {
	l.Scan(tx, name, func(p *Queued[W]) bool {
		if LeaseAlive(tx, p.Waiter.GetLeaseId()) {
			next = p
		} else if Since(tx, Format9) {
			dropped = append(dropped, p)
		}
		return next == nil
	})
	if len(dropped) <= maxSkipped {
		return next, nil
	}
	for _, p := range dropped {
		end, _ := endingOf(tx, p.Waiter.GetLeaseId())
		l.Remove(tx, name, p)
		CloseTicket(tx, p.Ticket, &storagev1.TicketRecord{Outcome: logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, Detail: end.Cause})
	}
	return next, dropped
}

// Head returns the first waiter, whether its session is alive or not; nil if there is none.
func (l WaitQueue[W]) Head(r Reader, name string) (head *Queued[W]) {
	l.Scan(r, name, func(p *Queued[W]) bool {
		head = p
		return false
	})
	return head
}

// Scan visits the waiters in their order until visit returns false.
func (l WaitQueue[W]) Scan(r Reader, name string, visit func(*Queued[W]) bool) {
	prefix := l.Prefix(r, name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		p := &Queued[W]{Waiter: l.Blank()}
		rest, err := key[len(prefix):], error(nil)
		if l.Ranked {
			var inverted uint32
			inverted, rest, err = keys.ReadU32(rest)
			p.Priority = int32(^inverted ^ 1<<31)
		}
		if err == nil {
			p.Ticket, _, err = keys.ReadI64(rest)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: waiter %x in a wait queue: %v", key, err))
		}
		Decode(key, value, p.Waiter)
		return visit(p)
	})
}

// TicketsOf returns a session's first tickets in the queue of a name.
func (l WaitQueue[W]) TicketsOf(r Reader, name string, leaseID int64, limit int) []int64 {
	var tickets []int64
	prefix := OwnedKey(r, leaseID, l.Wait, NameColumn(name))
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		ticket, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x: %v", key, err))
		}
		tickets = append(tickets, ticket)
		return len(tickets) < limit
	})
	return tickets
}

// TicketOf returns a session's first ticket in the queue of a name, 0 if it does not wait.
func (l WaitQueue[W]) TicketOf(r Reader, name string, leaseID int64) int64 {
	if tickets := l.TicketsOf(r, name, leaseID, 1); len(tickets) > 0 {
		return tickets[0]
	}
	return 0
}
