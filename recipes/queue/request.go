package queue

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// requests describes a claim to CancelRequest. A retry omits the jobs whose claims have ended; see response.go.
var requests = &core.RequestType{
	Thing: thing,
	Subject: func(_ core.Reader, cmd *logv1.Command) *logv1.Subject {
		if c := cmd.GetClaimJobs(); c != nil {
			return core.About(c.GetQueue(), c.GetLeaseId())
		}
		return nil
	},
	Outcome: func(result *logv1.Result) (ticket, _ int64, _ []uint32) {
		return result.GetClaimJobs().GetTicket(), 0, nil
	},
	Undo: undoClaim,
}

// undoClaim ends a wait, or returns the jobs without counting their attempts.
func undoClaim(tx core.Tx, q core.Request) {
	if q.Waiting {
		dropQueueWaiter(tx, q.Name(), q.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
		return
	}
	granted := &storagev1.TicketRecord{Queue: q.Name()}
	if q.Ticket != 0 {
		core.Load(tx, core.TicketKey(tx, q.Ticket), granted)
	}
	for _, job := range q.Result.GetClaimJobs().GetJobs() {
		granted.JobIds, granted.Token = append(granted.JobIds, job.GetJobId()), job.GetReceipt() // all have the same
	}
	if len(granted.JobIds) > 0 {
		returnJobs(tx, granted)
	}
}
