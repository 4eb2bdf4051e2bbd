package core

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// WaitKind says what the waiters of one part of the table keys.Place wait for. The numbers
// are on disk. A recipe whose waits need nothing but an order declares a kind, instead of a table,
// a kind of owned item and a kind of timer of its own.
type WaitKind byte

// WaitType describes a kind of ordered wait.
type WaitType struct {
	Kind   WaitKind
	Thing  logv1.Thing
	Called string // what people call the resource
	// Left runs after a wait has ended without a grant, and Work estimates the work of Left. Both are optional.
	Left func(tx Tx, kind WaitKind, name string, at OrderedWait)
	Work func(r Reader, name string) int
}

const (
	// OwnedWait is how a session owns an ordered wait.
	OwnedWait        OwnedKind = 28 // name, ticket i64, kind u8
	timerOrderedWait TimerKind = 33 // name, ticket i64: the bound of the wait passes
)

// OrderedWaits describes the owned item and the timer that all kinds of ordered waits share.
var OrderedWaits = &Recipe{
	Owned: []OwnedType{{
		Kind: OwnedWait, Role: Waiting, Phase: SharedPhase, Called: "waits for %[4]s/%[1]s", Drop: DropOrderedWait,
		Read: func(columns []byte) OwnedColumns {
			return OwnedColumns{Ticket: ColumnI64(columns), Awaits: WaitKind(columns[8])}
		},
		Work: func(r Reader, p OwnedItem) int { return r.Recipes().waits[p.Awaits].work(r, p.Name) },
	}},
	Timers: []TimerType{{Kind: timerOrderedWait, Fire: func(tx Tx, timer DueTimer) (work int) {
		for _, recipe := range tx.Recipes().All { // the timer does not name the kind of its wait
			for _, t := range recipe.Waits {
				work = max(work, t.work(tx, ReadName(timer.Columns)))
			}
		}
		return max(work, TimeOut(DropOrderedWait)(tx, timer))
	}}},
}

func (t *WaitType) work(r Reader, name string) int {
	if t.Work == nil {
		return 1
	}
	return t.Work(r, name)
}

// OrderedWait is a waiter and its position.
type OrderedWait struct {
	Order  int64
	Ticket int64
	Waiter *storagev1.PlaceRecord
}

// prefix returns the prefix of the keys of all waiters for a name, which are in order.
func (k WaitKind) prefix(r Reader, name string) []byte {
	return keys.Name(keys.U8(keys.Prefix(r.Namespace(), keys.Place), byte(k)), name)
}

func (k WaitKind) key(r Reader, name string, order, ticket int64) []byte {
	return keys.I64(keys.I64(k.prefix(r, name), order), ticket)
}

// columns encodes the columns of a waiter in its session's list.
func (k WaitKind) columns(name string, ticket int64) []byte {
	return keys.U8(TicketColumns(name, ticket), byte(k))
}

// Join adds a waiter, behind those of the same order, and returns its ticket.
func (k WaitKind) Join(tx Tx, name string, order int64, w *storagev1.PlaceRecord) int64 {
	ticket := int64(tx.NextRevision())
	Save(tx, TicketKey(tx, ticket), &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_WAITING, Place: uint32(k), Order: order,
	})
	Save(tx, k.key(tx, name, order, ticket), w)
	Own(tx, w.GetLeaseId(), OwnedWait, k.columns(name, ticket))
	if w.GetUntilMs() != 0 {
		SetTimer(tx, Clock(w.GetUntilMs()), timerOrderedWait, TicketColumns(name, ticket))
	}
	return ticket
}

// Move gives a waiter another order.
func (k WaitKind) Move(tx Tx, name string, at OrderedWait, order int64) {
	tx.Delete(k.key(tx, name, at.Order, at.Ticket))
	Save(tx, k.key(tx, name, order, at.Ticket), at.Waiter)
	Save(tx, TicketKey(tx, at.Ticket), &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_WAITING, Place: uint32(k), Order: order,
	})
}

// Leave removes a waiter and closes its ticket.
func (k WaitKind) Leave(tx Tx, name string, at OrderedWait, end *storagev1.TicketRecord) {
	tx.Delete(k.key(tx, name, at.Order, at.Ticket))
	Disown(tx, at.Waiter.GetLeaseId(), OwnedWait, k.columns(name, at.Ticket))
	if until := at.Waiter.GetUntilMs(); until != 0 {
		ClearTimer(tx, Clock(until), timerOrderedWait, TicketColumns(name, at.Ticket))
	}
	CloseTicket(tx, at.Ticket, end)
}

// DropOrderedWait ends a wait without a grant. It does nothing if the wait has ended.
func DropOrderedWait(tx Tx, name string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	var rec storagev1.TicketRecord
	if !Load(tx, TicketKey(tx, ticket), &rec) || rec.GetPlace() == 0 {
		return
	}
	k, at := WaitKind(rec.GetPlace()), OrderedWait{Order: rec.GetOrder(), Ticket: ticket, Waiter: &storagev1.PlaceRecord{}}
	if Load(tx, k.key(tx, name, at.Order, ticket), at.Waiter) {
		k.Leave(tx, name, at, &storagev1.TicketRecord{Outcome: outcome, Detail: detail})
		if left := tx.Recipes().waits[k].Left; left != nil {
			left(tx, k, name, at)
		}
	}
}

// TicketOf returns the ticket of a session's wait with an order, 0 if there is none.
func (k WaitKind) TicketOf(r Reader, name string, leaseID, order int64) (ticket int64) {
	prefix := OwnedKey(r, leaseID, OwnedWait, NameColumn(name))
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		id, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: wait %x: %v", key, err))
		}
		var rec storagev1.TicketRecord
		if Load(r, TicketKey(r, id), &rec); WaitKind(rec.GetPlace()) == k && rec.GetOrder() == order {
			ticket = id
		}
		return ticket == 0
	})
	return ticket
}

// At returns the waiters of an order, the oldest first.
func (k WaitKind) At(r Reader, name string, order int64) (waits []OrderedWait) {
	k.Between(r, name, order, order, func(at OrderedWait) bool {
		waits = append(waits, at)
		return true
	})
	return waits
}

// Between visits the waiters whose order is from first to last, in that order, until visit
// returns false.
func (k WaitKind) Between(r Reader, name string, first, last int64, visit func(OrderedWait) bool) {
	prefix := k.prefix(r, name)
	r.Scan(keys.I64(k.prefix(r, name), first), keys.After(keys.I64(k.prefix(r, name), last)), func(key, value []byte) bool {
		at := OrderedWait{Waiter: &storagev1.PlaceRecord{}}
		var err error
		if at.Order, key, err = keys.ReadI64(key[len(prefix):]); err == nil {
			at.Ticket, _, err = keys.ReadI64(key)
		}
		if err != nil {
			panic(fmt.Sprintf("recipes: waiter %x for %q: %v", key, name, err))
		}
		Decode(key, value, at.Waiter)
		return visit(at)
	})
}
