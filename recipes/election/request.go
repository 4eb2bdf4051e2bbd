package election

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// requests describes a campaign to CancelRequest.
var requests = &core.RequestType{
	Thing: thing, Holds: true,
	Subject: func(_ core.Reader, cmd *logv1.Command) *logv1.Subject {
		if c := cmd.GetCampaign(); c != nil {
			return core.About(c.GetName(), c.GetLeaseId())
		}
		return nil
	},
	Outcome: func(result *logv1.Result) (ticket, token int64, _ []uint32) {
		return result.GetCampaign().GetTicket(), result.GetCampaign().GetTerm(), nil
	},
	Undo: undo,
}

func undo(tx core.Tx, q core.Request) {
	switch name, e := q.Name(), loadElection(tx, q.Name()); {
	case q.Waiting:
		dropCandidate(tx, name, q.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	case q.Token == 0:
	case e.Term == q.Token && e.LeaseId == q.LeaseId:
		endTerm(tx, name, e, firstCandidate(tx, name, e))
	case e.GetPending().GetTerm() == q.Token && e.Pending.LeaseId == q.LeaseId: // its leader never ran
		finishHandOver(tx, name, e)
	}
}
