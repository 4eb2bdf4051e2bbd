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

func simMutantsCommand() *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "mutants [NAME...]",
		Short: "Measure the CPU time that simulation needs to detect each mutant",
		RunE: func(cmd *cobra.Command, names []string) (missed error) {
			plants, err := chosen(names)
			if err != nil {
				return err
			}
			control, err := sim.Build(cmd.Context(), filepath.Join("runs", programs), nil)
			if err != nil {
				return err
			}
			for _, plant := range plants {
				s, err := mutantSpec(plant)
				if err != nil && len(names) == 0 {
					fmt.Printf("%s: skipped: %v\n", plant.Name, err)
					continue
				}
				if err == nil {
					err = detect(cmd.Context(), plant, s, control, limit)
				}
				if errors.Is(err, errFound) {
					missed = errFound
				} else if err != nil {
					return fmt.Errorf("%s: %w", plant.Name, err)
				}
			}
			return missed
		},
	}
	cmd.Flags().DurationVar(&limit, "limit", 3*time.Minute, "CPU time for each mutant")
	return cmd
}

// mutantSpec returns a run of all workloads under a mutant's fault.
func mutantSpec(plant planted.Plant) (spec.Spec, error) {
	s := spec.Spec{Fault: plant.Fault, Profile: spec.Open, Delay: plant.Delay, Duration: 20 * time.Second, Rate: 0.05, Sim: &spec.Sim{}}
	if plant.Moves {
		s.Nodes, s.Moves = 5, 1
	}
	return s.Complete()
}

// detect returns errFound if a mutant survives. control is a simulator without it.
func detect(ctx context.Context, plant planted.Plant, s spec.Spec, control string, limit time.Duration) (err error) {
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
	for used := time.Duration(0); used < limit; s.Seed++ {
		result, err := sim.Run(ctx, s, sim.Options{Binary: binary, Out: filepath.Join(dir, fmt.Sprint(s.Seed))})
		if err != nil {
			return err
		}
		if used += result.CPU; !result.Wrong() {
			continue
		}
		clean, err := sim.Run(ctx, s, sim.Options{Binary: control, Out: filepath.Join(dir, "control")})
		if err != nil {
			return err
		}
		if clean.Verdict != report.Passed {
			return fmt.Errorf("%s --sim also fails without the mutant: %s", s.Command(), first(clean))
		}
		fmt.Printf("%s: detected after %v, by seed %d: %.200s\n", plant.Name, used.Round(time.Second), s.Seed, first(result))
		return nil
	}
	fmt.Printf("%s: not detected within %v\n", plant.Name, limit)
	return errFound
}
