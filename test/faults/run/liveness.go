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
	// restart: the nodes that a fault has stopped are ready again.
	restart = phase{"restart", 15 * time.Second}
	// health: every node has caught up, and serves linearizable reads.
	health = phase{"health", 15 * time.Second}
	// settling: every move has completed, and the old replicas are deleted.
	settling = phase{"moves", 15 * time.Second}
	// draining: every lock is free, every job is finished, and every watch has reached the last revision.
	draining = phase{"drain", 30 * time.Second}
)

// within runs a phase, and records its duration.
func (r *run) within(p phase, wait func() error) error {
	began := r.history.Now()
	if err := wait(); err != nil {
		return err
	}
	r.took(p, r.history.Now()-began)
	return nil
}

// took records the duration of a completed phase. Exceeding its bound is a violation.
func (r *run) took(p phase, d time.Duration) {
	d = d.Round(time.Millisecond)
	r.waits[p.name] = max(r.waits[p.name], d)
	if now := r.history.Now(); r.spec.Sim != nil && d > p.simulated {
		r.history.Add(history.Record{
			Kind: history.Complaint, Key: p.name, Call: now, Return: now,
			Reason: fmt.Sprintf("took %v after the faults, and the bound is %v", d, p.simulated),
		})
	}
}
