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

// errNoWaits is an overload, because all clients retry that: the worker polls instead of waiting.
var errNoWaits = &api.QuotaError{RetryAfter: time.Second, Message: "no job is ready, and a worker cannot wait at this disk, memory or size limit; try again"}

// wouldWait reports whether a command is a claim that would join the waiting workers.
func (b *batch) wouldWait(c *candidate) bool {
	claim := c.decode().GetClaimJobs()
	if claim.GetWaitMs() == 0 {
		return false
	}
	q := b.queue(c.decode(), claim.GetQueue())
	return (q.GetReady() == 0 || q.GetHeldBy() != queryv1.HeldBy_HELD_BY_UNSPECIFIED) && !b.resent(c)
}

// createsQueue reports whether a command is a policy or a pause for a queue that does not exist.
func (b *batch) createsQueue(command *logv1.Command) bool {
	name := cmp.Or(command.GetSetQueuePolicy().GetQueue(), command.GetPauseQueue().GetQueue())
	return name != "" && b.queue(command, name) == nil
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
