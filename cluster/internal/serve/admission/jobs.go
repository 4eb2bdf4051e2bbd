package admission

import (
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A result is accepted at any level, and kept for as long as was promised (guarantee Q23). So the leader slows the
// queues down instead: from high on, few jobs are in flight, and at full results stop their queue (see quota.Watermark).

// marksFormat is the first command format with the fields that this file sets and clears.
const marksFormat = 18

// jobOverhead estimates what a job's records take beyond its command.
const jobOverhead = 256

// storedSize returns the most that a command stores, before compression.
func storedSize(c *candidate) int64 {
	size := len(c.encoded)
	eachOperation(c.decode(), func(op operation) {
		if op.GetEnqueue() != nil {
			size += jobOverhead
		}
	})
	return int64(size)
}

// FitFormat removes the mark of a next step while some node does not know it. The job is then new work.
func (g *Gate) FitFormat(command *logv1.Command) {
	if command.GetEnqueue() != nil || command.GetTxn() != nil {
		eachOperation(command, func(op operation) {
			if job := op.GetEnqueue(); job.GetContinuing() {
				job.Continuing = g.opts.Format() >= marksFormat
			}
		})
	}
}

// slowDown marks the claims and results of a command while a resource is high or full. tenant may be nil.
func (t *trimmer) slowDown(tenant *quota.Tenant, space quota.Level) {
	current := t.gate.opts.Format() >= marksFormat
	eachOperation(t.command, func(op operation) {
		if claim := op.GetClaimJobs(); claim.GetConfirms() && current {
			claim.NoAhead, t.changed = true, true
		}
		if ack := op.GetAckJob(); len(ack.GetResult()) > 0 && (space == full || space == high && current) {
			ack.AtLimit, ack.HoldQueue, t.changed = true, current && t.gate.holdsResults(t.nodes, tenant, int64(ack.SizeVT())), true
		}
	})
}

// holdsResults reports whether a result of a size must be the last one.
func (g *Gate) holdsResults(of nodes, tenant *quota.Tenant, size int64) bool {
	disk := g.opts.Disk()
	allowance := quota.Allowance(disk.State)
	if disk.Least > 0 {
		allowance = min(allowance, disk.Least/8) // half of the way to the minimum
	}
	return of.levels[jobSpace] == full && g.fullAt.Reached(size, disk.State, allowance) || tenant.HoldsResults(size)
}

// ResultsAtLimit reports whether the queues of a namespace that wait for space must continue to wait.
func (g *Gate) ResultsAtLimit(shard uint64, namespace uint32) bool {
	return g.holdsResults(g.nodesOf(shard), g.opts.Tenant(namespace), 0)
}

// JobsAtLimit reports whether new jobs of a namespace are rejected for lack of space.
func (g *Gate) JobsAtLimit(shard uint64, namespace uint32) bool {
	of := g.nodesOf(shard)
	r, rejected := of.levels.rejects(newJob)
	return rejected && of.rejection(r) != errReclaiming || g.opts.Tenant(namespace).JobsAtLimit()
}
