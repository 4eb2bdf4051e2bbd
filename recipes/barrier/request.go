package barrier

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// requests describes the waits to enter and to leave to CancelRequest.
var requests = &core.RequestType{
	Thing: thing, Holds: true,
	Subject: func(_ core.Reader, cmd *logv1.Command) *logv1.Subject {
		if c := cmd.GetEnterBarrier(); c != nil {
			return core.About(c.GetName(), c.GetLeaseId())
		}
		if c := cmd.GetLeaveBarrier(); c != nil {
			return core.About(c.GetName(), c.GetLeaseId())
		}
		return nil
	},
	Outcome: func(result *logv1.Result) (ticket, token int64, _ []uint32) {
		return cmp.Or(result.GetEnterBarrier().GetTicket(), result.GetLeaveBarrier().GetTicket()), result.GetEnterBarrier().GetRound(), nil
	},
	Undo: undo,
}

// undo ends a wait. A party whose round has begun is lost, and one that has left stays out.
func undo(tx core.Tx, q core.Request) {
	if q.Waiting {
		core.DropOrderedWait(tx, q.Name(), q.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	} else if q.Result.GetEnterBarrier() != nil {
		b := loadBarrier(tx, q.Name())
		r := b.round(q.Token)
		if party := b.dismiss(tx, r, q.LeaseId); party != nil {
			b.giveUp(tx, r, party)
		}
	}
}
