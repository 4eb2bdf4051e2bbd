package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// waitKind says what the waiters of one part of the table keys.Place wait for. The numbers
// are on disk. A recipe whose waits need nothing but an order takes one, instead of a table,
// a kind of owned item and a kind of timer of its own.
type waitKind byte

const (
	waitCounter  waitKind = 1 // in the order of the values that they wait for
	waitEntering waitKind = 2 // a barrier, in the order of its rounds
	waitLeaving  waitKind = 3
)

// waitKinds has what each is called by people, and the things that it waits for.
var waitKinds = [...]struct {
	called string
	thing  logv1.Thing
}{
	waitCounter:  {"counter", logv1.Thing_THING_COUNTER},
	waitEntering: {"barrier", logv1.Thing_THING_BARRIER},
	waitLeaving:  {"barrier", logv1.Thing_THING_BARRIER},
}

// String returns what people call the kind.
func (k waitKind) String() string {
	if int(k) < len(waitKinds) && k > 0 {
		return waitKinds[k].called
	}
	return fmt.Sprintf("unknown kind %d", byte(k))
}

// A orderedWait is where somebody waits.
type orderedWait struct {
	order  int64
	ticket int64
	waiter *storagev1.PlaceRecord
}

// prefix returns the prefix of the keys of all waiters for a name, which are in order.
func (k waitKind) prefix(r Reader, name string) []byte {
	return keys.Name(keys.U8(keys.Prefix(r.Namespace(), keys.Place), byte(k)), name)
}

func (k waitKind) key(r Reader, name string, order, ticket int64) []byte {
	return keys.I64(keys.I64(k.prefix(r, name), order), ticket)
}

// columns encodes the columns of a waiter in its session's list.
func (k waitKind) columns(name string, ticket int64) []byte {
	return keys.U8(ticketColumns(name, ticket), byte(k))
}

// join adds a waiter, behind those of the same order, and returns its ticket.
func (k waitKind) join(tx Tx, name string, order int64, w *storagev1.PlaceRecord) int64 {
	ticket := int64(tx.NextRevision())
	save(tx, ticketKey(tx, ticket), &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_WAITING, Place: uint32(k), Order: order,
	})
	save(tx, k.key(tx, name, order, ticket), w)
	own(tx, w.GetLeaseId(), ownedWait, k.columns(name, ticket))
	if w.GetUntilMs() != 0 {
		setTimer(tx, Clock(w.GetUntilMs()), timerOrderedWait, ticketColumns(name, ticket))
	}
	return ticket
}

// move gives a waiter another order.
func (k waitKind) move(tx Tx, name string, at orderedWait, order int64) {
	tx.Delete(k.key(tx, name, at.order, at.ticket))
	save(tx, k.key(tx, name, order, at.ticket), at.waiter)
	save(tx, ticketKey(tx, at.ticket), &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_WAITING, Place: uint32(k), Order: order,
	})
}

// leave removes a waiter and closes its ticket.
func (k waitKind) leave(tx Tx, name string, at orderedWait, end *storagev1.TicketRecord) {
	tx.Delete(k.key(tx, name, at.order, at.ticket))
	disown(tx, at.waiter.GetLeaseId(), ownedWait, k.columns(name, at.ticket))
	if until := at.waiter.GetUntilMs(); until != 0 {
		clearTimer(tx, Clock(until), timerOrderedWait, ticketColumns(name, at.ticket))
	}
	closeTicket(tx, at.ticket, end)
}

// dropOrderedWait ends a wait without a grant. It does nothing if the wait has ended.
func dropOrderedWait(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	var rec storagev1.TicketRecord
	if !load(tx, ticketKey(tx, ticket), &rec) || rec.GetPlace() == 0 {
		return
	}
	k, at := waitKind(rec.GetPlace()), orderedWait{order: rec.GetOrder(), ticket: ticket, waiter: &storagev1.PlaceRecord{}}
	if load(tx, k.key(tx, name, at.order, ticket), at.waiter) {
		k.leave(tx, name, at, &storagev1.TicketRecord{Outcome: outcome, Detail: detail})
		if k == waitEntering || k == waitLeaving {
			leftBarrier(tx, k, name, at)
		}
	}
}

// ticketOf returns the ticket of a session's wait with an order, 0 if there is none.
func (k waitKind) ticketOf(r Reader, name string, leaseID, order int64) (ticket int64) {
	prefix := ownedKey(r, leaseID, ownedWait, nameColumn(name))
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		id, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x: %v", key, err))
		}
		var rec storagev1.TicketRecord
		if load(r, ticketKey(r, id), &rec); waitKind(rec.GetPlace()) == k && rec.GetOrder() == order {
			ticket = id
		}
		return ticket == 0
	})
	return ticket
}

// at returns the waiters of an order, the oldest first.
func (k waitKind) at(r Reader, name string, order int64) (waits []orderedWait) {
	k.between(r, name, order, order, func(at orderedWait) bool {
		waits = append(waits, at)
		return true
	})
	return waits
}

// between visits the waiters from an order up to another one, in their order, until visit
// returns false.
func (k waitKind) between(r Reader, name string, first, last int64, visit func(orderedWait) bool) {
	prefix := k.prefix(r, name)
	r.Scan(keys.I64(k.prefix(r, name), first), keys.After(keys.I64(k.prefix(r, name), last)), func(key, value []byte) bool {
		at := orderedWait{waiter: &storagev1.PlaceRecord{}}
		var err error
		if at.order, key, err = keys.ReadI64(key[len(prefix):]); err == nil {
			at.ticket, _, err = keys.ReadI64(key)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: waiter %x for %q: %v", key, name, err))
		}
		decode(key, value, at.waiter)
		return visit(at)
	})
}
