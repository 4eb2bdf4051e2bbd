package admission

import (
	"sync"

	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A result is accepted at any level, and kept for as long as was promised (guarantee Q23). So the leader slows the
// queues down instead: from high on, few jobs are in flight, and at full a result stops its queue.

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

// holdsResults reports whether a result of a size must be the last one. A backlog whose acks free more than they
// store still drains at a limit, because the sizes then fall below those at which the space became full.
func (g *Gate) holdsResults(of nodes, tenant *quota.Tenant, size int64) bool {
	return of.levels[jobSpace] == full && g.fullAt.reached(g.opts.Disk().State, size, of.levels[keySpace] == full) || tenant.HoldsResults(size)
}

// watermark is the size of this node's state when a disk became full. Keys still grow then, and a backlog cannot drain
// from above the mark. So it rises at the first result, and once more when keys are rejected.
type watermark struct {
	mu sync.Mutex
	// added has the results that were admitted since the state was measured.
	mark, measured, added    int64
	hasResults, keysRejected bool
}

// reached adds bytes to a measurement of the state, and reports whether that is at the mark.
func (w *watermark) reached(measured, bytes int64, keysRejected bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mark == 0 || bytes > 0 && !w.hasResults || keysRejected && !w.keysRejected {
		w.mark, w.hasResults, w.keysRejected = max(w.mark, measured), w.hasResults || bytes > 0, w.keysRejected || keysRejected
	}
	if measured != w.measured {
		w.measured, w.added = measured, 0
	}
	w.added += bytes
	return measured+w.added >= w.mark
}

func (w *watermark) clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mark, w.hasResults, w.keysRejected = 0, false, false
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
