package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/sim"
)

// mutantHunt detects mutants in simulation.
type mutantHunt struct {
	// hunt runs the draws without a mutant.
	hunt
	directed bool
}

func simMutantsCommand() *cobra.Command {
	m := mutantHunt{hunt: hunt{seeds: math.MaxUint64, twice: math.MaxUint64, limit: math.MaxInt64, duration: drawnDuration}}
	cmd := &cobra.Command{
		Use:   "mutants [NAME...]",
		Short: "Measure which mutants the draws of a short hunt detect",
		RunE:  func(cmd *cobra.Command, names []string) error { return m.all(cmd.Context(), names) },
	}
	cmd.Flags().DurationVar(&m.budget, "limit", report.MutantLimit, "CPU time of the hunt")
	cmd.Flags().StringVar(&m.out, "out", "runs", "directory for the results")
	cmd.Flags().Uint64Var(&m.first, "seed", 1, "the first seed")
	cmd.Flags().IntVar(&m.jobs, "jobs", runtime.NumCPU(), "number of concurrent runs")
	cmd.Flags().BoolVar(&m.directed, "directed", false, "instead, try the workloads and the fault that a mutant concerns, and write no result")
	return cmd
}

func (m *mutantHunt) all(ctx context.Context, names []string) error {
	if m.jobs < 1 || m.first < 1 || m.budget <= 0 {
		return errors.New("--jobs, --seed and --limit must be positive")
	}
	plants, err := chosen(names)
	if err != nil {
		return err
	}
	if !m.directed {
		if err := m.hunt.all(ctx); err != nil && !errors.Is(err, errFound) {
			return err
		}
	}
	var missed atomic.Bool
	searches, ctx := errgroup.WithContext(ctx)
	searches.SetLimit(m.jobs)
	for _, plant := range plants {
		searches.Go(func() error {
			found, err := m.detect(ctx, plant)
			if err != nil {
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
	if err := searches.Wait(); err != nil || !missed.Load() && len(m.done.Failed) == 0 {
		return err
	}
	return errFound
}

// detect runs one draw after another with a mutant, until one fails.
func (m *mutantHunt) detect(ctx context.Context, plant planted.Plant) (_ *report.Search, err error) {
	dir, err := os.MkdirTemp("", "conclave-planted-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	patched, err := plant.Patched(ctx, ".", dir)
	if err != nil {
		return nil, err
	}
	binary, err := sim.Build(ctx, dir, patched)
	if err != nil {
		return nil, err
	}
	draws := likeliestFirst(m.passedDraws(), plant)
	if m.directed {
		draws = directedDraws(plant, m.first)
	}
	found := &report.Search{Plant: plant.Name, Bug: plant.Bug, Control: plant.Control, Expected: plant.Workloads, Simulated: true, Commit: m.commit}
	for _, d := range draws {
		out := filepath.Join(dir, fmt.Sprint(d.Seed))
		result, err := sim.Run(ctx, d.Spec, sim.Options{Binary: binary, Out: out})
		if err = errors.Join(err, os.RemoveAll(out)); err != nil {
			return nil, err
		}
		if found.Runs++; result.Wrong() {
			found.Took, found.Seed, found.Fault = max(time.Second, cmp.Or(d.ends, result.CPU).Round(time.Second)), d.Seed, d.Fault
			found.Found(result, dir)
			break
		} else if result.Verdict != report.Passed {
			found.Broken++
		}
	}
	return found, nil
}
