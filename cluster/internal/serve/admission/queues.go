package admission

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// manyJobs is how many ready or claimed jobs of a queue suffice to drain it at a limit.
const manyJobs = 1000

// errTooManyWaits is an overload, because all clients retry that: the worker polls instead of waiting.
var errTooManyWaits = &api.QuotaError{
	RetryAfter: time.Second,
	Message:    "no job is ready, and too many workers are waiting while the namespace is at a disk, memory or size limit; try again",
}

// reserveWait takes a claim that would wait from the reserve, or rejects it.
func (b *batch) reserveWait(c *candidate) error {
	command := c.decode()
	claim := command.GetClaimJobs()
	if claim.GetWaitMs() == 0 {
		return nil
	}
	q := b.queue(command, claim.GetQueue())
	if q.GetReady() > 0 && q.GetHeldBy() == queryv1.HeldBy_HELD_BY_UNSPECIFIED || b.resent(c) {
		return nil
	}
	timeout := time.Duration(claim.GetWaitMs()) * time.Millisecond
	if q.GetReady()+q.GetBlocked()+q.GetDelayed() > 0 && q.GetWaitingWorkers() < assured || // a backlog never lacks a worker
		b.gate.waits.take(b.to, command, claim.GetLeaseId(), timeout, time.Now()) {
		return nil
	}
	return errTooManyWaits
}

// reserveQueue takes a queue that a policy or a pause would create from the reserve, and reports whether the
// command is admitted. Workers may set a policy at every start.
func (b *batch) reserveQueue(c *candidate) bool {
	command := c.decode()
	name := cmp.Or(command.GetSetQueuePolicy().GetQueue(), command.GetPauseQueue().GetQueue())
	if name == "" {
		return true
	}
	q := b.queue(command, name)
	return q.GetLastJobId() != 0 || q.GetPolicy() != nil || q.GetPause() != nil || b.resent(c) || b.gate.queues.take(b.to, command, 0, 0, time.Now())
}

// queue returns the statistics of a queue in a command's namespace, or nil if there is no such queue.
func (b *batch) queue(command *logv1.Command, name string) *queryv1.QueueStats {
	return b.ask(command, &queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: name}}}).GetGetQueue().GetStats()
}

// hasLanes reports whether a ready or claimed job of a queue has a lane.
func (b *batch) hasLanes(command *logv1.Command, name string) bool {
	answer := b.ask(command, &queryv1.Query{Body: &queryv1.Query_ListLanes{ListLanes: &queryv1.ListLanes{Queue: name, Limit: 1}}})
	return slices.ContainsFunc(answer.GetListLanes().GetLanes(), func(lane *queryv1.LaneInfo) bool { return lane.GetLane() != "" })
}

// ask queries a command's namespace. It returns nil if the replica is closing, and so logs nothing anyway.
func (b *batch) ask(command *logv1.Command, query *queryv1.Query) *queryv1.Answer {
	query.NamespaceId = command.GetNamespaceId()
	answer, err := b.to.State().Query(context.Background(), query)
	if err != nil {
		return nil
	}
	return answer
}
