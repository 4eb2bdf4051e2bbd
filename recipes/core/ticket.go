package core

import (
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// ticketMemory is how long the outcome of an ended wait is kept.
const ticketMemory Clock = 60_000

// TicketKey returns the key of a ticket's record.
func TicketKey(r Reader, ticket int64) []byte {
	return keys.I64(keys.Prefix(r.Namespace(), keys.Ticket), ticket)
}

// openTicket creates the record of a new wait and returns its number: the command's
// revision. The priority is needed to find the waiter in a ranked queue.
func openTicket(tx Tx, priority int32) int64 {
	ticket := int64(tx.NextRevision())
	Save(tx, TicketKey(tx, ticket), &storagev1.TicketRecord{
		Outcome:  logv1.TicketOutcome_TICKET_OUTCOME_WAITING,
		Priority: priority,
	})
	return ticket
}

// CloseTicket records how a wait ended and notifies its waiter. Outcomes are kept for a
// minute, so a waiter that reconnects learns its own. The ticket of a hold is kept
// until a minute after RetireTicket, when the hold ends. Claims are short, so a grant
// of jobs is kept like the other outcomes.
func CloseTicket(tx Tx, ticket int64, rec *storagev1.TicketRecord) {
	Save(tx, TicketKey(tx, ticket), rec)
	granted := rec.GetOutcome() == logv1.TicketOutcome_TICKET_OUTCOME_GRANTED
	if !granted || len(rec.GetJobIds()) > 0 {
		RetireTicket(tx, ticket)
	}
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Ticket{Ticket: ticketEvent(tx, ticket, rec)}})
}

// RetireTicket has a ticket's record removed after a minute. A hold that was granted at
// once has the ticket 0 and no record.
func RetireTicket(tx Tx, ticket int64) {
	if ticket != 0 {
		SetColdTimer(tx, tx.Clock()+ticketMemory, timerTicketForget, keys.I64(nil, ticket))
	}
}

// TicketKnown reports whether a ticket has a record: its wait goes on or has ended
// recently.
func TicketKnown(r Reader, ticket int64) bool { return r.Get(TicketKey(r, ticket)) != nil }

// WaitUntil returns the log clock at which a wait of waitMS ends, 0 if it lasts as long
// as its session.
func WaitUntil(r Reader, waitMS int64) int64 {
	if waitMS < 0 {
		return 0
	}
	return int64(Later(r, waitMS))
}

// GetTicket returns the state of a wait.
func GetTicket(r Reader, q *queryv1.GetTicket) (*queryv1.TicketEvent, *logv1.Refusal) {
	var rec storagev1.TicketRecord
	if !Load(r, TicketKey(r, q.GetTicket()), &rec) {
		return &queryv1.TicketEvent{
			Ticket:  q.GetTicket(),
			Outcome: logv1.TicketOutcome_TICKET_OUTCOME_UNKNOWN,
		}, nil
	}
	return ticketEvent(r, q.GetTicket(), &rec), nil
}

func ticketEvent(r Reader, ticket int64, rec *storagev1.TicketRecord) *queryv1.TicketEvent {
	event := &queryv1.TicketEvent{
		Ticket:  ticket,
		Outcome: rec.GetOutcome(),
		Token:   rec.GetToken(),
		Detail:  rec.GetDetail(),
		Slots:   rec.GetSlots(),
	}
	for _, complete := range r.Recipes().completeTicket {
		complete(r, rec, event)
	}
	return event
}

// NewestTicket is the ticket of a request that has none yet.
const NewestTicket = math.MaxInt64

// TimeOut is TimerType.Fire for the bound of a wait.
func TimeOut(drop DropFunc) func(Tx, DueTimer) int {
	return func(tx Tx, timer DueTimer) int {
		name, ticket := ReadNameNumber(timer.Columns)
		drop(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_TIMED_OUT, "")
		return 1
	}
}
