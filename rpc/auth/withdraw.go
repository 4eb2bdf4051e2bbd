package auth

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// withdrawTimeout limits the commands of one Withdraw.
const withdrawTimeout = 5 * time.Second

// Withdraw ends the wait of a command whose user has lost the permission for it, and releases what
// was granted meanwhile: the user is not told of that grant, and so would never release it. CancelDeniedWaits misses
// such a grant, because it is no longer a wait. The permission is not checked again: the call fails
// even if the user has regained it.
func (g *Guard) Withdraw(ctx context.Context, shard uint64, cmd *logv1.Command, ticket int64) error {
	if g == nil {
		return nil // there are no users
	}
	wait := waitOf(cmd)
	if wait == nil {
		return nil
	}
	wait.Ticket = ticket
	t := g.table.Load()
	_, cancel := t.waitCommands(cmd.GetNamespaceId(), wait)
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer done()
	// A rejection means that nothing is left to end.
	if _, err := g.cluster.Propose(ctx, shard, cancel); err != nil || cmd.GetEnterBarrier() == nil {
		return err
	}
	// Canceling does not remove a party whose round has begun.
	answer, err := g.cluster.Query(ctx, shard, api.ReadOptions{}, &queryv1.Query{
		NamespaceId: cmd.GetNamespaceId(), Body: &queryv1.Query_GetTicket{GetTicket: &queryv1.GetTicket{Ticket: ticket}},
	})
	if end := answer.GetGetTicket(); err == nil && end.GetOutcome() == logv1.TicketOutcome_TICKET_OUTCOME_GRANTED {
		_, err = g.cluster.Propose(ctx, shard, entry.Internal(&logv1.Command{NamespaceId: cmd.GetNamespaceId(), Body: &logv1.Command_LeaveBarrier{
			LeaveBarrier: &logv1.LeaveBarrier{Name: wait.GetName(), LeaseId: wait.GetLeaseId(), Round: end.GetToken(), Lost: true},
		}}, t.GetFloor()))
	}
	return err
}

// waitOf describes the wait of a command, nil if it ends in no new grant. An upgrade is not among
// them: its session still relies on the shared hold, so the mutex must stay held.
func waitOf(cmd *logv1.Command) *queryv1.Wait {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_AcquireMutex:
		return &queryv1.Wait{Thing: logv1.Thing_THING_MUTEX, Name: body.AcquireMutex.GetName(), LeaseId: body.AcquireMutex.GetLeaseId()}
	case *logv1.Command_AcquireLocks:
		wait := &queryv1.Wait{Thing: logv1.Thing_THING_MUTEX, Ask: body.AcquireLocks.GetAsk(), LeaseId: body.AcquireLocks.GetLeaseId()}
		for _, part := range body.AcquireLocks.GetParts() {
			wait.Names = append(wait.Names, part.GetName())
		}
		return wait
	case *logv1.Command_Campaign:
		return &queryv1.Wait{Thing: logv1.Thing_THING_ELECTION, Name: body.Campaign.GetName(), LeaseId: body.Campaign.GetLeaseId()}
	case *logv1.Command_ClaimJobs:
		return &queryv1.Wait{Thing: logv1.Thing_THING_QUEUE, Name: body.ClaimJobs.GetQueue(), LeaseId: body.ClaimJobs.GetLeaseId()}
	case *logv1.Command_EnterBarrier:
		return &queryv1.Wait{Thing: logv1.Thing_THING_BARRIER, Name: body.EnterBarrier.GetName(), LeaseId: body.EnterBarrier.GetLeaseId()}
	}
	return nil
}
