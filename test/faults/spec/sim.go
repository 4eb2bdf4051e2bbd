package spec

import (
	"fmt"
	"slices"
	"time"
)

// Sim describes the machines of a simulated run.
type Sim struct {
	// Fsync is the mean duration of an fsync; 1 ms by default.
	Fsync time.Duration `yaml:"fsync,omitempty"`
	// Drift is the largest rate error of a node's clocks, in parts per million.
	Drift int64 `yaml:"drift,omitempty"`
	// ClientDrift is the same for the processes of the workload workers. T5 tolerates 1% in all.
	ClientDrift int64 `yaml:"client_drift,omitempty"`
	// Stutter is the mean length of a node's short stops, of which it has about five per second.
	Stutter time.Duration `yaml:"stutter,omitempty"`
	// Stalls is the mean time for which single goroutines of a node are descheduled.
	Stalls time.Duration `yaml:"stalls,omitempty"`
	// ReorderingDisks may lose an unsynced sector and keep later ones.
	ReorderingDisks bool `yaml:"reordering_disks,omitempty"`
	// Idle is how long the cluster is left alone in the middle of the faults, so that long timers fire.
	Idle time.Duration `yaml:"idle,omitempty"`
	// AfterIdle are those of the spec's workloads that run after Idle. The others run before it.
	AfterIdle []string `yaml:"after_idle,omitempty,flow"`
	// LyingDisks ignore the fsyncs of files. They are a control: a power loss must then fail the run.
	LyingDisks bool `yaml:"lying_disks,omitempty"`
}

// maxSimulated limits a run's memory, which grows with each killed process.
const maxSimulated = 10 * time.Minute

// The limits of Sim.Idle. A backoff of four times the latter is still valid.
const minIdle, maxIdle = time.Minute, 6 * time.Hour

func (s *Sim) check(duration time.Duration, workloads []string) error {
	switch {
	case s == nil:
	case duration > maxSimulated:
		return fmt.Errorf("a simulated run can last %v, not %v; use more seeds", maxSimulated, duration)
	case (s.Idle != 0 || len(s.AfterIdle) > 0) && (s.Idle < minIdle || s.Idle > maxIdle):
		return fmt.Errorf("idle must be between %v and %v, not %v", minIdle, maxIdle, s.Idle)
	case s.Idle != 0 && (len(s.AfterIdle) == 0 || len(s.AfterIdle) >= len(workloads) ||
		slices.ContainsFunc(s.AfterIdle, func(name string) bool { return !slices.Contains(workloads, name) })):
		return fmt.Errorf("after_idle must name some, but not all, of the listed workloads %v", workloads)
	case min(s.Fsync, s.Stutter, s.Stalls) < 0 || max(s.Fsync, s.Stutter, s.Stalls) > time.Second:
		return fmt.Errorf("fsync, stutter and stalls must be between 0 and 1s, not %v, %v and %v", s.Fsync, s.Stutter, s.Stalls)
	case min(s.Drift, s.ClientDrift) < 0 || max(s.Drift, s.ClientDrift) > 500_000:
		return fmt.Errorf("the drift must be between 0 and 500000 parts per million, not %d and %d", s.Drift, s.ClientDrift)
	}
	return nil
}
