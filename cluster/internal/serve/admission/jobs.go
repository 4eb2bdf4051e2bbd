package admission

import (
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
)

// Jobs and results are kept for as long as was promised, so they must stop before a disk limit or size quota stops
// the locks (guarantee Q23). New jobs are rejected a little before the limit. Halfway from there, an ack tells
// apply that its result uses the reserve. That field is not part of a request's fingerprint.

// jobOverhead estimates what a job's records take beyond its command.
const jobOverhead = 256

// errReclaiming is an overload, because all clients retry that.
var errReclaiming = &api.QuotaError{RetryAfter: 250 * time.Millisecond, Message: "a node is near its quota, and is reclaiming the space of deleted data; try again"}

// watchesJobs reports whether new jobs may be rejected before other writes. tenant may be nil.
func (b *batch) watchesJobs(tenant *quota.Tenant) bool {
	return b.nodes.near || b.nodes.nearing || tenant.HasSizeQuota()
}

// checkJobs rejects a command that may add jobs near a limit, and marks its results. tenant may be nil.
func (b *batch) checkJobs(c *candidate, tenant *quota.Tenant) (err error) {
	if !b.watchesJobs(tenant) {
		return nil
	}
	command, jobs := c.decode(), 0
	if command.GetRunSchedule() != nil {
		jobs++
	}
	eachOperation(command, func(op operation) {
		if op.GetEnqueue() != nil {
			jobs++
		}
	})
	c.size = int64(len(c.encoded) + jobs*jobOverhead)
	if jobs > 0 {
		if err := b.rejectJobs(tenant, c.size, b.areNextSteps(command)); err != nil && !b.resent(c) {
			return err
		}
	}
	marked := false
	eachOperation(command, func(op operation) {
		if ack := op.GetAckJob(); len(ack.GetResult()) > 0 && resultsAtLimit(b.nodes, tenant, c.size) {
			ack.AtLimit, marked = true, true
		}
	})
	if marked {
		c.trimmed = true
		c.encoded, err = command.MarshalVT()
	}
	return err
}

// rejectJobs returns why new jobs of a size are rejected, or nil. A backlog could not drain without its
// next steps, so those fit for as long as results do.
func (b *batch) rejectJobs(tenant *quota.Tenant, size int64, nextSteps bool) error {
	switch {
	case b.nodes.resultsAtLimit, b.nodes.near && !nextSteps:
		return api.ErrNoSpace
	case b.nodes.nearing:
		return errReclaiming
	}
	return tenant.CheckJobs(size, nextSteps)
}

func resultsAtLimit(of nodes, tenant *quota.Tenant, size int64) bool {
	return of.resultsAtLimit || tenant.ResultsAtLimit(size)
}

// ResultsAtLimit reports whether the queues of a namespace that wait for space must continue to wait.
func (g *Gate) ResultsAtLimit(shard uint64, namespace uint32) bool {
	return resultsAtLimit(g.nodesOf(shard), g.opts.Tenant(namespace), 0)
}

// JobsAtLimit reports whether new jobs of a namespace are rejected for lack of space.
func (g *Gate) JobsAtLimit(shard uint64, namespace uint32) bool {
	of, tenant := g.nodesOf(shard), g.opts.Tenant(namespace)
	return of.reached != 0 || of.near || tenant.OverSize() || tenant.JobsAtLimit()
}
