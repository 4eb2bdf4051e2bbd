package admission

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Near a disk limit or size quota, each new job removes old done jobs of its namespace, so that retention alone
// does not reach the limit. At the limit, a job is admitted if there are done jobs, and apply rejects it unless
// they make up for it. Neither field that asks for this is part of a request's fingerprint.

// evictedPerCommand bounds the work of a command in apply.
const evictedPerCommand = 1000

// smallPuts is how many bytes a command may put beside its jobs at a limit, such as the position of an outbox relay.
const smallPuts = 4 << 10

// enqueues returns the jobs that a command may add, and the size of its puts.
func enqueues(command *logv1.Command) (jobs []*logv1.Enqueue, puts int) {
	eachOperation(command, func(op operation) {
		if job := op.GetEnqueue(); job != nil {
			jobs = append(jobs, job)
		}
		puts += op.GetPut().SizeVT()
	})
	return jobs, puts
}

// hasDoneJobs reports whether the jobs of a command could remove done ones.
func (b *batch) hasDoneJobs(command *logv1.Command) bool {
	return b.ask(command, &queryv1.Query{Body: &queryv1.Query_FindEvictable{FindEvictable: &queryv1.FindEvictable{}}}).GetFindEvictable().GetFound()
}

// canEvict reports whether a command is admitted at the storageLimits, because its jobs replace done ones.
func (b *batch) canEvict(c *candidate) bool {
	jobs, puts := enqueues(c.decode())
	c.replaces = len(jobs) > 0 && puts <= smallPuts && !b.nodes.reserveUsed && b.hasDoneJobs(c.decode())
	return c.replaces
}

// evict makes the jobs of an admitted command remove done ones.
func (b *batch) evict(c *candidate) (err error) {
	if !entry.MarksOf(c.encoded).Grows {
		return nil
	}
	command := c.decode()
	jobs, _ := enqueues(command)
	if len(jobs) == 0 || !c.replaces && !b.hasDoneJobs(command) {
		return nil
	}
	for _, job := range jobs {
		job.Evict, job.AtLimit = int32(max(2, evictedPerCommand/len(jobs))), c.replaces
	}
	b.gate.evicting.Warn().Uint32("namespace_id", command.GetNamespaceId()).
		Msg("removing the oldest done jobs before their retention ends, near a disk limit or size quota: free space, raise the limit, or lower --retain-done")
	c.trimmed = true
	c.encoded, err = command.MarshalVT()
	return err
}
