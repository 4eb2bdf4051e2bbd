package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim"
)

// mutantHunt detects mutants in simulation.
type mutantHunt struct {
	out, commit string
	first       uint64
	jobs        int
	limit       time.Duration
	directed    bool
	// control is a simulator without a mutant.
	control string
	// controls has a func() error for each spec, which runs it once without a mutant.
	controls sync.Map
}

func simMutantsCommand() *cobra.Command {
	var m mutantHunt
	cmd := &cobra.Command{
		Use:   "mutants [NAME...]",
		Short: "Measure the CPU time that drawn runs need to detect each mutant",
		RunE:  func(cmd *cobra.Command, names []string) error { return m.all(cmd.Context(), names) },
	}
	cmd.Flags().DurationVar(&m.limit, "limit", report.MutantLimit, "CPU time for each mutant")
	cmd.Flags().StringVar(&m.out, "out", "runs", "directory for the results")
	cmd.Flags().Uint64Var(&m.first, "seed", 1, "the first seed of each mutant")
	cmd.Flags().IntVar(&m.jobs, "jobs", runtime.NumCPU(), "number of concurrent mutants")
	cmd.Flags().BoolVar(&m.directed, "directed", false, "run only the workloads and the fault that a mutant concerns, and write no result")
	return cmd
}

func (m *mutantHunt) all(ctx context.Context, names []string) error {
	if m.jobs < 1 || m.first < 1 || m.limit <= 0 {
		return errors.New("--jobs, --seed and --limit must be positive")
	}
	plants, err := chosen(names)
	if err != nil {
		return err
	}
	m.commit = commit()
	if m.control, err = sim.Build(ctx, filepath.Join(m.out, programs), nil); err != nil {
		return err
	}
	var missed atomic.Bool
	searches, ctx := errgroup.WithContext(ctx)
	searches.SetLimit(m.jobs)
	for _, plant := range plants {
		if err := directedSpec(plant, m.first).Check(); err != nil && m.directed && len(names) == 0 {
			fmt.Printf("skipped    %s: %v\n", plant.Name, err)
			continue
		}
		searches.Go(func() error {
			found := &report.Search{Plant: plant.Name, Bug: plant.Bug, Control: plant.Control, Simulated: true, Commit: m.commit}
			if err := m.detect(ctx, plant, found); err != nil {
				return fmt.Errorf("%s: %w", plant.Name, err)
			}
			if fmt.Println(found); found.Took == 0 {
				missed.Store(true)
			}
			if m.directed {
				return nil
			}
			return found.Write(filepath.Join(m.out, plant.Name+".yaml"))
		})
	}
	if err := searches.Wait(); err != nil || !missed.Load() {
		return err
	}
	return errFound
}

// directedSpec returns a run of the workloads that a mutant concerns, under its fault.
func directedSpec(plant planted.Plant, seed uint64) spec.Spec {
	s := spec.Draw(seed, 20*time.Second)
	s.Sim.Idle, s.Sim.AfterIdle = 0, nil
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
	for seed, used := m.first, time.Duration(0); used < m.limit && found.Took == 0; seed++ {
		s, out := spec.Draw(seed, drawnDuration), filepath.Join(dir, fmt.Sprint(seed))
		if m.directed {
			s = directedSpec(plant, seed)
		}
		result, err := sim.Run(ctx, s, sim.Options{Binary: binary, Out: out})
		if err = errors.Join(err, os.RemoveAll(out)); err != nil {
			return err
		}
		if used, found.Runs = used+result.CPU, found.Runs+1; !result.Wrong() {
			continue
		}
		control, _ := m.controls.LoadOrStore(s.Command(), sync.OnceValue(func() error { return m.checkControl(ctx, s) }))
		if err := control.(func() error)(); errors.Is(err, errFound) {
			found.Broken++
			continue
		} else if err != nil {
			return err
		}
		found.Took, found.Seed, found.Fault = used.Truncate(time.Second)+time.Second, seed, s.Fault
		found.Found(result, dir)
	}
	return nil
}

// checkControl returns errFound, and keeps the run, if a spec fails without a mutant.
func (m *mutantHunt) checkControl(ctx context.Context, s spec.Spec) error {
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
	return os.RemoveAll(dir)
}
