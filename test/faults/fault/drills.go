package fault

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/drill"
	"github.com/conclavehq/conclave/test/faults/history"
)

// drilled returns the fault that runs some drills. Its first turn starts them, and they continue
// beside the run's other faults. Later turns do nothing, because a killed process keeps its memory.
func drilled(id, name, what string, drills ...drill.Drill) Fault {
	f := Fault{ID: id, Name: name, What: what, Family: "drills", Every: 100 * time.Millisecond}
	for _, d := range drills {
		f.Proves = append(f.Proves, d.Proves...)
	}
	slices.Sort(f.Proves)
	f.Proves = slices.Compact(f.Proves)
	f.Inject = func(ctx context.Context, s *Scene) error {
		if _, started := s.Taken.drills.LoadOrStore(id, true); started {
			return errNothing
		}
		s.begin("separate clusters", false)
		for _, d := range drills {
			r := rand.New(rand.NewPCG(s.Rand.Uint64(), 0))
			s.Cluster.Beside(func() { s.rehearse(context.WithoutCancel(ctx), d, r) })
		}
		return nil
	}
	return f
}

// rehearse runs a drill, and records its outcome.
func (s *Scene) rehearse(ctx context.Context, d drill.Drill, r *rand.Rand) {
	trial := history.Record{Kind: history.TrialEnded, Key: d.Name, Call: s.History.Now()}
	err := d.Run(ctx, s.Cluster, filepath.Join(s.Dir, d.Name), r)
	if trial.Return = s.History.Now(); err != nil {
		trial.Outcome, trial.Reason = history.Unknown, err.Error()
	}
	s.History.Add(trial)
	if err != nil && !errors.Is(err, drill.ErrAbandoned) {
		s.complain("in the drill %s, %v", d.Name, err)
	}
}
