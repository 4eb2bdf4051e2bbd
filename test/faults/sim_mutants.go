package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim"
)

// mutantHunt detects mutants in simulation.
type mutantHunt struct {
	out   string
	limit time.Duration
	// control is a simulator without a mutant, and passed has the commands of its runs.
	control string
	passed  map[string]bool
}

func simMutantsCommand() *cobra.Command {
	m := mutantHunt{passed: make(map[string]bool)}
	cmd := &cobra.Command{
		Use:   "mutants [NAME...]",
		Short: "Measure the CPU time that simulation needs to detect each mutant",
		RunE:  func(cmd *cobra.Command, names []string) error { return m.all(cmd.Context(), names) },
	}
	cmd.Flags().DurationVar(&m.limit, "limit", 5*time.Minute, "CPU time for each mutant")
	cmd.Flags().StringVar(&m.out, "out", "runs", "directory for the results")
	return cmd
}

func (m *mutantHunt) all(ctx context.Context, names []string) (missed error) {
	plants, err := chosen(names)
	if err != nil {
		return err
	}
	if m.control, err = sim.Build(ctx, filepath.Join(m.out, programs), nil); err != nil {
		return err
	}
	for _, plant := range plants {
		found := searchFor(plant)
		found.Simulated = true
		if err := mutantSpec(plant, 1).Check(); err != nil && len(names) == 0 {
			fmt.Printf("skipped    %s: %v\n", plant.Name, err)
			continue
		}
		if err := m.detect(ctx, plant, found); err != nil {
			return fmt.Errorf("%s: %w", plant.Name, err)
		}
		if fmt.Println(found); found.Took == 0 {
			missed = errFound
		}
		if err := found.Write(filepath.Join(m.out, plant.Name+".yaml")); err != nil {
			return err
		}
	}
	return missed
}

// mutantSpec returns a run of the workloads that a mutant concerns, under its fault.
func mutantSpec(plant planted.Plant, seed uint64) spec.Spec {
	s := spec.Draw(seed, 20*time.Second)
	s.Fault, s.Profile, s.Delay, s.Nodes, s.Moves = plant.Fault, spec.Open, plant.Delay, 3, 0
	if s.Workloads, s.Rate = spec.Names(searchFor(plant).Workloads()), []float64{1, 0.1, 0.3}[seed%3]; s.Workloads == nil {
		s.Rate /= 10
	}
	s.Flags, s.Every, s.Hold = nil, 0, 0 // the fault has its own
	if plant.Moves {
		s.Nodes, s.Moves = 5, 1
	}
	if plant.Permissions {
		s.Profile = spec.Production
	}
	return s
}

// detect runs one seed after another. A failure counts only if its spec passes without the mutant.
func (m *mutantHunt) detect(ctx context.Context, plant planted.Plant, found *report.Search) (err error) {
	dir, err := os.MkdirTemp("", "conclave-planted-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	patched, err := plant.Patched(ctx, ".", dir)
	if err != nil {
		return err
	}
	binary, err := sim.Build(ctx, dir, patched)
	if err != nil {
		return err
	}
	for seed, used := uint64(1), time.Duration(0); used < m.limit && found.Took == 0; seed++ {
		s := mutantSpec(plant, seed)
		result, err := sim.Run(ctx, s, sim.Options{Binary: binary, Out: filepath.Join(dir, fmt.Sprint(seed))})
		if err != nil {
			return err
		}
		if used, found.Runs = used+result.CPU, found.Runs+1; !result.Wrong() {
			continue
		}
		if err := m.checkControl(ctx, s); errors.Is(err, errFound) {
			found.Broken++
			continue
		} else if err != nil {
			return err
		}
		found.Took, found.Seed = used.Truncate(time.Second)+time.Second, seed
		found.Found(result, dir)
	}
	return nil
}

// checkControl returns errFound, and keeps the run, if a spec fails without a mutant.
func (m *mutantHunt) checkControl(ctx context.Context, s spec.Spec) error {
	if m.passed[s.Command()] {
		return nil
	}
	dir, err := os.MkdirTemp(m.out, "control-")
	if err != nil {
		return err
	}
	result, err := sim.Run(ctx, s, sim.Options{Binary: m.control, Out: dir})
	if err != nil {
		return err
	}
	if result.Verdict != report.Passed {
		tell(result, dir)
		return errFound
	}
	m.passed[s.Command()] = true
	return os.RemoveAll(dir)
}
