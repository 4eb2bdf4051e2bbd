package counter

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// waitCounter has the waiters in the order of the values that they wait for.
const waitCounter core.WaitKind = 1

// Recipe describes the counter to package core.
var Recipe = &core.Recipe{
	Waits:   []core.WaitType{{Kind: waitCounter, Thing: logv1.Thing_THING_COUNTER, Called: "counter"}},
	Cancels: cancels,
	Restore: skipIssuedIDs, // only for old entries; today a counter skips its IDs at its next take (restore.go)
}

func cancels(r core.Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	c := cmd.GetCancelAwait()
	if c == nil || c.GetTicket() != 0 {
		return 0, false
	}
	return c.GetLeaseId(), waitCounter.TicketOf(r, c.GetName(), c.GetLeaseId(), c.GetAtLeast()) != 0
}
