package recipes

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// placeKind says what the places of one part of the table keys.Place wait for. The numbers
// are on disk. A recipe whose waits need nothing but an order takes one, instead of a table,
// a kind of possession and a kind of timer of its own.
type placeKind byte

const (
	placeCounter  placeKind = 1 // in the order of the values that they wait for
	placeEntering placeKind = 2 // a barrier, in the order of its rounds
	placeLeaving  placeKind = 3
)

// placeKinds has what each is called by people, and the things that it waits for.
var placeKinds = [...]struct {
	called string
	thing  logv1.Thing
}{
	placeCounter:  {"counter", logv1.Thing_THING_COUNTER},
	placeEntering: {"barrier", logv1.Thing_THING_BARRIER},
	placeLeaving:  {"barrier", logv1.Thing_THING_BARRIER},
}

// String returns what people call the kind.
func (k placeKind) String() string {
	if int(k) < len(placeKinds) && k > 0 {
		return placeKinds[k].called
	}
	return fmt.Sprintf("unknown kind %d", byte(k))
}

// A spot is where somebody waits.
type spot struct {
	order  int64
	ticket int64
	waiter *storagev1.PlaceRecord
}

// prefix returns the prefix of the keys of all places for a name, which are in order.
func (k placeKind) prefix(r Reader, name string) []byte {
	return keys.Name(keys.U8(keys.Prefix(r.Namespace(), keys.Place), byte(k)), name)
}

func (k placeKind) key(r Reader, name string, order, ticket int64) []byte {
	return keys.I64(keys.I64(k.prefix(r, name), order), ticket)
}

// columns encodes the columns of a place in its session's list.
func (k placeKind) columns(name string, ticket int64) []byte {
	return keys.U8(ticketColumns(name, ticket), byte(k))
}

// join adds a place, behind those of the same order, and returns its ticket.
func (k placeKind) join(tx Tx, name string, order int64, w *storagev1.PlaceRecord) int64 {
	ticket := int64(tx.NextRevision())
	save(tx, ticketKey(tx, ticket), &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_WAITING, Place: uint32(k), Order: order,
	})
	save(tx, k.key(tx, name, order, ticket), w)
	own(tx, w.GetLeaseId(), ownedWait, k.columns(name, ticket))
	if w.GetUntilMs() != 0 {
		setTimer(tx, Clock(w.GetUntilMs()), timerPlace, ticketColumns(name, ticket))
	}
	return ticket
}

// leave removes a place and closes its ticket.
func (k placeKind) leave(tx Tx, name string, at spot, end *storagev1.TicketRecord) {
	tx.Delete(k.key(tx, name, at.order, at.ticket))
	disown(tx, at.waiter.GetLeaseId(), ownedWait, k.columns(name, at.ticket))
	if until := at.waiter.GetUntilMs(); until != 0 {
		clearTimer(tx, Clock(until), timerPlace, ticketColumns(name, at.ticket))
	}
	closeTicket(tx, at.ticket, end)
}

// dropPlace ends a wait without a grant. It does nothing if the wait has ended.
func dropPlace(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	var rec storagev1.TicketRecord
	if !load(tx, ticketKey(tx, ticket), &rec) || rec.GetPlace() == 0 {
		return
	}
	k, at := placeKind(rec.GetPlace()), spot{order: rec.GetOrder(), ticket: ticket, waiter: &storagev1.PlaceRecord{}}
	if load(tx, k.key(tx, name, at.order, ticket), at.waiter) {
		k.leave(tx, name, at, &storagev1.TicketRecord{Outcome: outcome, Detail: detail})
		if k == placeEntering || k == placeLeaving {
			leftBarrier(tx, k, name, at)
		}
	}
}

// ticketOf returns the ticket of a session's wait with an order, 0 if there is none.
func (k placeKind) ticketOf(r Reader, name string, leaseID, order int64) (ticket int64) {
	prefix := ownedKey(r, leaseID, ownedWait, nameColumn(name))
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		id, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x: %v", key, err))
		}
		var rec storagev1.TicketRecord
		if load(r, ticketKey(r, id), &rec); placeKind(rec.GetPlace()) == k && rec.GetOrder() == order {
			ticket = id
		}
		return ticket == 0
	})
	return ticket
}

// at returns the places of an order, the oldest first.
func (k placeKind) at(r Reader, name string, order int64) (spots []spot) {
	k.between(r, name, order, order, func(at spot) bool {
		spots = append(spots, at)
		return true
	})
	return spots
}

// between visits the places from an order up to another one, in their order, until visit
// returns false.
func (k placeKind) between(r Reader, name string, first, last int64, visit func(spot) bool) {
	prefix := k.prefix(r, name)
	r.Scan(keys.I64(k.prefix(r, name), first), keys.After(keys.I64(k.prefix(r, name), last)), func(key, value []byte) bool {
		at := spot{waiter: &storagev1.PlaceRecord{}}
		var err error
		if at.order, key, err = keys.ReadI64(key[len(prefix):]); err == nil {
			at.ticket, _, err = keys.ReadI64(key)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: place %x for %q: %v", key, name, err))
		}
		decode(key, value, at.waiter)
		return visit(at)
	})
}
