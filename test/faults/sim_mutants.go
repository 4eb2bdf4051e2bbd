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
			for _, plant := range plants {
				if err := detect(cmd.Context(), plant, limit); errors.Is(err, errFound) {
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

// detect runs all workloads under a mutant's fault. It returns errFound if the mutant survives.
func detect(ctx context.Context, plant planted.Plant, limit time.Duration) (err error) {
	s := spec.Spec{Fault: plant.Fault, Profile: spec.Open, Delay: plant.Delay, Duration: 20 * time.Second, Rate: 0.05, Sim: &spec.Sim{}}
	if plant.Moves {
		s.Nodes, s.Moves = 5, 1
	}
	if s, err = s.Complete(); err != nil {
		fmt.Printf("%s: skipped: %v\n", plant.Name, err)
		return nil
	}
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
		if used += result.CPU; result.Wrong() {
			fmt.Printf("%s: detected after %v, by seed %d: %.200s\n", plant.Name, used.Round(time.Second), s.Seed, first(result))
			return nil
		}
	}
	fmt.Printf("%s: not detected within %v\n", plant.Name, limit)
	return errFound
}
