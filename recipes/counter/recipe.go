package counter

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// waitCounter has the waiters in the order of the values that they wait for.
const waitCounter core.WaitKind = 1

// Recipe describes the counter to package core.
var Recipe = &core.Recipe{
	Waits:    []core.WaitType{{Kind: waitCounter, Thing: logv1.Thing_THING_COUNTER, Called: "counter"}},
	Requests: requests, Cancels: cancels,
	Restore: skipIssuedIDs, // only for old entries; today a counter skips its IDs at its next take (restore.go)
}

// requests describes a wait for a value to CancelRequest.
var requests = &core.RequestType{
	Thing: logv1.Thing_THING_COUNTER,
	Subject: func(_ core.Reader, cmd *logv1.Command) *logv1.Subject {
		if c := cmd.GetAwaitCounter(); c != nil {
			return core.About(c.GetName(), c.GetLeaseId())
		}
		return nil
	},
	Outcome: func(result *logv1.Result) (ticket, _ int64, _ []uint32) {
		return result.GetAwaitCounter().GetTicket(), 0, nil
	},
	Undo: func(tx core.Tx, q core.Request) {
		core.DropOrderedWait(tx, q.Name(), q.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	},
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	c := cmd.GetCancelAwait()
	if c == nil || c.GetTicket() != 0 {
		return 0, false
	}
	return c.GetLeaseId(), waitCounter.TicketOf(r, c.GetName(), c.GetLeaseId(), c.GetAtLeast()) != 0
}
