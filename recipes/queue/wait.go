package queue

import (
	"math"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

var claimWaiters = core.WaitQueue[*storagev1.QueueWaiterRecord]{
	Table: keys.QueueWaiter,
	Wait:  ownedQueueWait,
	Bound: timerQueueWait,
	Blank: func() *storagev1.QueueWaiterRecord { return &storagev1.QueueWaiterRecord{} },
	Until: (*storagev1.QueueWaiterRecord).GetDueMs,
}

// await adds a worker to the wait queue for the next job.
func (q *openQueue) await(worker *storagev1.QueueWaiterRecord, waitMS int64) (*logv1.ClaimJobsResult, *logv1.Refusal) {
	if q.rec.Waiting >= maxQueueWaiters {
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "%d workers wait for queue %q", q.rec.Waiting, q.name)
	}
	worker.DueMs = core.WaitUntil(q.tx, waitMS)
	ticket := claimWaiters.Join(q.tx, q.name, 0, worker).Ticket
	q.rec.Waiting++
	q.close()
	return &logv1.ClaimJobsResult{Ticket: ticket}, nil
}

// serve gives claimable jobs to the waiting workers, first come, first served. Each gets as
// many as it wants before the next worker is served. After unblock, it stops at the size of one
// claim, and reports whether it could continue.
func (q *openQueue) serve() (more bool) {
	var jobs, bytes int64
	for q.rec.Waiting > 0 && q.canClaim() {
		if q.unblocked && (jobs >= maxJobsPerCall || bytes >= maxBytesPerCall) {
			return true
		}
		next, dropped := claimWaiters.Next(q.tx, q.name)
		q.rec.Waiting -= int64(len(dropped))
		if next == nil {
			break
		}
		j := q.next()
		if q.excluded(j, next.Waiter) {
			if next = q.otherWaiter(); next == nil {
				q.postpone(j)
				continue
			}
		}
		claimWaiters.Remove(q.tx, q.name, next)
		q.rec.Waiting--
		next.Waiter.Card = core.Stamped(q.tx, next.Waiter.Card)
		granted := &storagev1.TicketRecord{
			Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED,
			Token:   int64(q.tx.NextRevision()),
			Queue:   q.name,
		}
		q.several = next.Waiter.GetMax() > 1 && q.rec.Ready > 1
		for _, j := range q.claim(next.Waiter, true, j) {
			granted.JobIds = append(granted.JobIds, j.id)
			jobs, bytes = jobs+1, bytes+j.rec.BodyBytes
		}
		core.CloseTicket(q.tx, next.Ticket, granted)
	}
	return false
}

// dropQueueWaiter ends a wait without a job. It does nothing if the wait has ended.
func dropQueueWaiter(tx core.Tx, queue string, ticket int64, outcome logv1.TicketOutcome, detail string) {
	if claimWaiters.Drop(tx, queue, ticket, outcome, detail) != nil {
		q := open(tx, queue)
		q.rec.Waiting--
		// No live worker waits while a job is claimable, so there is nobody to serve. Looking for one
		// would skip all expired workers again for each of them.
		if q.rec.SizeVT() == 0 && core.Since(tx, core.Format15) { // only waits have used this name
			tx.Delete(queueKey(tx, queue))
		} else {
			core.Save(tx, queueKey(tx, queue), &q.rec)
		}
	}
}

// CancelClaim leaves the wait queue. Jobs that were granted before return to the queue, and
// the attempt does not count. Canceling a wait that ended otherwise has no effect.
func CancelClaim(tx core.Tx, cmd *logv1.CancelClaim) (*logv1.CancelClaimResult, *logv1.Refusal) {
	if refusal := core.CheckHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	canceled := logv1.TicketOutcome_TICKET_OUTCOME_CANCELED
	if cmd.GetTicket() == 0 {
		tickets := claimWaiters.TicketsOf(tx, cmd.GetQueue(), cmd.GetLeaseId(), math.MaxInt)
		for _, ticket := range tickets {
			dropQueueWaiter(tx, cmd.GetQueue(), ticket, canceled, "")
		}
		if len(tickets) == 0 {
			return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "session %d does not wait for queue %q", cmd.GetLeaseId(), cmd.GetQueue())
		}
		return &logv1.CancelClaimResult{}, nil
	}
	if tx.Get(claimWaiters.Key(tx, cmd.GetQueue(), 0, cmd.GetTicket())) != nil {
		dropQueueWaiter(tx, cmd.GetQueue(), cmd.GetTicket(), canceled, "")
		return &logv1.CancelClaimResult{}, nil
	}

	var ended storagev1.TicketRecord
	if !core.Load(tx, core.TicketKey(tx, cmd.GetTicket()), &ended) || ended.GetOutcome() == logv1.TicketOutcome_TICKET_OUTCOME_WAITING {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "nobody waits for queue %q with ticket %d", cmd.GetQueue(), cmd.GetTicket())
	}
	if ended.GetQueue() != cmd.GetQueue() {
		return &logv1.CancelClaimResult{}, nil
	}
	return &logv1.CancelClaimResult{Returned: returnJobs(tx, &ended)}, nil
}

// returnJobs returns the jobs of a grant that the worker never received to the queue.
// The attempt does not count.
func returnJobs(tx core.Tx, granted *storagev1.TicketRecord) int32 {
	q := open(tx, granted.GetQueue())
	var returned int32
	for _, id := range granted.GetJobIds() {
		j, refusal := currentClaim(tx, q.name, id, granted.GetToken())
		if refusal != nil {
			continue
		}
		q.clearState(j)
		j.rec.Attempt--
		q.schedule(j, 0)
		returned++
	}
	if returned > 0 {
		q.close()
	}
	return returned
}
