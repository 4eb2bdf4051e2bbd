package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A waitQueue is where sessions wait for a named resource. Each waiter has a ticket, is owned
// by its session, and has a timer if the wait is bounded. The recipe counts the
// waiters, and decides which one is served and when. The cost of a waiter does not
// depend on the length of the queue.
type waitQueue[W waiter] struct {
	table  keys.Table // name, priority if ranked, ticket → the waiter's record
	ranked bool       // higher priorities stand before lower ones
	wait   ownedKind
	bound  timerKind
	blank  func() W
	until  func(W) int64 // the log clock at which a wait ends, 0 if only with its session
	// owned returns how a waiter's session owns its wait; nil if always as wait and ticket.
	owned func(w W, name string, ticket int64) (ownedKind, []byte)
}

// A waiter is a recipe's record of a waiting session.
type waiter interface {
	record
	GetLeaseId() int64
}

// queued is a waiter with its position in a wait queue.
type queued[W waiter] struct {
	priority int32
	ticket   int64
	waiter   W
}

// prefix returns the prefix of the keys of all waiters in a queue, which are in order.
func (l waitQueue[W]) prefix(r Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), l.table), name)
}

func (l waitQueue[W]) key(r Reader, name string, priority int32, ticket int64) []byte {
	key := l.prefix(r, name)
	if l.ranked {
		key = keys.Inverted(key, priority)
	}
	return keys.I64(key, ticket)
}

// ownedItem returns how a waiter's session owns its wait.
func (l waitQueue[W]) ownedItem(name string, p *queued[W]) (ownedKind, []byte) {
	if l.owned != nil {
		return l.owned(p.waiter, name, p.ticket)
	}
	return l.wait, ticketColumns(name, p.ticket)
}

// join adds a waiter behind all others of its priority.
func (l waitQueue[W]) join(tx Tx, name string, priority int32, w W) *queued[W] {
	p := &queued[W]{priority: priority, ticket: openTicket(tx, priority), waiter: w}
	l.insert(tx, name, p)
	return p
}

// insert adds a waiter where its ticket belongs.
func (l waitQueue[W]) insert(tx Tx, name string, p *queued[W]) {
	save(tx, l.key(tx, name, p.priority, p.ticket), p.waiter)
	kind, columns := l.ownedItem(name, p)
	own(tx, p.waiter.GetLeaseId(), kind, columns)
	if until := l.until(p.waiter); until != 0 {
		setTimer(tx, Clock(until), l.bound, ticketColumns(name, p.ticket))
	}
}

// remove removes a waiter from the queue. The caller closes its ticket.
func (l waitQueue[W]) remove(tx Tx, name string, p *queued[W]) {
	tx.Delete(l.key(tx, name, p.priority, p.ticket))
	kind, columns := l.ownedItem(name, p)
	disown(tx, p.waiter.GetLeaseId(), kind, columns)
	if until := l.until(p.waiter); until != 0 {
		clearTimer(tx, Clock(until), l.bound, ticketColumns(name, p.ticket))
	}
}

// find returns the waiter with a ticket, nil if that wait has ended.
func (l waitQueue[W]) find(r Reader, name string, ticket int64) *queued[W] {
	p := &queued[W]{ticket: ticket, waiter: l.blank()}
	if l.ranked {
		var rec storagev1.TicketRecord
		load(r, ticketKey(r, ticket), &rec)
		p.priority = rec.GetPriority()
	}
	if !load(r, l.key(r, name, p.priority, ticket), p.waiter) {
		return nil
	}
	return p
}

// drop ends a wait without a grant, and returns its waiter, nil if it had ended.
func (l waitQueue[W]) drop(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) *queued[W] {
	p := l.find(tx, name, ticket)
	if p != nil {
		l.remove(tx, name, p)
		closeTicket(tx, ticket, &storagev1.TicketRecord{Outcome: outcome, Detail: detail})
	}
	return p
}

// first returns the first waiter whose session is alive, nil if there is none. An
// expired session stays in queue until a command removes it, but must get nothing.
func (l waitQueue[W]) first(r Reader, name string) (first *queued[W]) {
	l.scan(r, name, func(p *queued[W]) bool {
		if leaseExists(r, p.waiter.GetLeaseId()) {
			first = p
		}
		return first == nil
	})
	return first
}

// maxSkipped is how many waiters of ended sessions stay in a queue when it is served.
const maxSkipped = 16

// next is first for a queue that is about to be served. From format 9, if it has to skip more than
// maxSkipped waiters, it ends those waits and returns them. Otherwise a mass expiry would skip all
// of them again for each hold or claim that it releases.
func (l waitQueue[W]) next(tx Tx, name string) (next *queued[W], dropped []*queued[W]) {
	l.scan(tx, name, func(p *queued[W]) bool {
		if leaseExists(tx, p.waiter.GetLeaseId()) {
			next = p
		} else if since(tx, format9) {
			dropped = append(dropped, p)
		}
		return next == nil
	})
	if len(dropped) <= maxSkipped {
		return next, nil
	}
	for _, p := range dropped {
		end, _ := endingOf(tx, p.waiter.GetLeaseId())
		l.remove(tx, name, p)
		closeTicket(tx, p.ticket, &storagev1.TicketRecord{Outcome: logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, Detail: end.cause})
	}
	return next, dropped
}

// head returns the first waiter, whether its session is alive or not; nil if there is none.
func (l waitQueue[W]) head(r Reader, name string) (head *queued[W]) {
	l.scan(r, name, func(p *queued[W]) bool {
		head = p
		return false
	})
	return head
}

// scan visits the waiters in their order until visit returns false.
func (l waitQueue[W]) scan(r Reader, name string, visit func(*queued[W]) bool) {
	prefix := l.prefix(r, name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		p := &queued[W]{waiter: l.blank()}
		rest, err := key[len(prefix):], error(nil)
		if l.ranked {
			var inverted uint32
			inverted, rest, err = keys.ReadU32(rest)
			p.priority = int32(^inverted ^ 1<<31)
		}
		if err == nil {
			p.ticket, _, err = keys.ReadI64(rest)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: waiter %x in a wait queue: %v", key, err))
		}
		decode(key, value, p.waiter)
		return visit(p)
	})
}

// ticketsOf returns a session's tickets in the queue of a name.
func (l waitQueue[W]) ticketsOf(r Reader, name string, leaseID int64) []int64 {
	var tickets []int64
	prefix := ownedKey(r, leaseID, l.wait, nameColumn(name))
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		ticket, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x: %v", key, err))
		}
		tickets = append(tickets, ticket)
		return true
	})
	return tickets
}

// ticketOf returns a session's ticket in the queue of a name, 0 if it does not wait. It
// is for queues in which each session has at most one waiter.
func (l waitQueue[W]) ticketOf(r Reader, name string, leaseID int64) int64 {
	if tickets := l.ticketsOf(r, name, leaseID); len(tickets) > 0 {
		return tickets[0]
	}
	return 0
}
