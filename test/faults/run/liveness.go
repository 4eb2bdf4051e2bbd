package run

import (
	"fmt"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// phase is something that must complete once the faults have ended.
type phase struct {
	name string
	// simulated is its bound in a simulation. A real run has only timeouts, because its machine may be busy.
	simulated time.Duration
}

var (
	// health: every node has caught up, and serves linearizable reads.
	health = phase{"health", 15 * time.Second}
	// settling: every move has completed, and the old replicas are deleted.
	settling = phase{"moves", 15 * time.Second}
	// draining: every lock is free, every job is finished, and every watch has reached the last revision.
	draining = phase{"drain", 30 * time.Second}
)

// within runs a phase, and records its duration. Exceeding its bound is a violation.
func (r *run) within(p phase, wait func() error) error {
	began := r.history.Now()
	err := wait()
	took := (r.history.Now() - began).Round(time.Millisecond)
	r.waits[p.name] = max(r.waits[p.name], took)
	if err == nil && r.spec.Sim != nil && took > p.simulated {
		r.history.Add(history.Record{
			Kind: history.Complaint, Key: p.name, Call: began, Return: began + took,
			Reason: fmt.Sprintf("took %v after the faults, and the bound is %v", took, p.simulated),
		})
	}
	return err
}
