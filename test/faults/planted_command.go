package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/run"
)

// search looks for planted bugs.
type search struct {
	flags    runFlags
	only     []string
	limit    time.Duration
	duration time.Duration
	rate     float64
}

func plantedCommand() *cobra.Command {
	var s search
	cmd := &cobra.Command{
		Use:   "planted",
		Short: "Build each planted bug into the product and see how long it takes until it is found",
		Long: `Builds the product, and the clients of the harness, with one of the bugs of
test/faults/planted at a time, and does runs of the fault that should show it, with one
seed after the other, until a checker finds something, the nodes do not come back, or the
time is over. A run that the harness could not do finds nothing.`,
		Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error { return s.all(cmd.Context()) },
	}
	s.flags.register(cmd)
	cmd.Flags().StringSliceVar(&s.only, "only", nil, "names of the bugs to look for (default: all)")
	cmd.Flags().DurationVar(&s.limit, "limit", 15*time.Minute, "how long to look for each")
	cmd.Flags().DurationVar(&s.duration, "duration", 20*time.Second, "how long there are faults in each run")
	cmd.Flags().Float64Var(&s.rate, "rate", 1, "multiplies what the clients do")
	return cmd
}

func (s *search) all(ctx context.Context) error {
	var err error
	if s.flags.out, err = filepath.Abs(s.flags.out); err != nil {
		return err
	}
	plants, err := chosen(s.only)
	if err != nil {
		return err
	}
	missed := false
	for _, plant := range plants {
		if len(fault.Named(plant.Fault, false)) == 0 && len(fault.Named(plant.Fault, true)) > 0 && len(s.only) == 0 {
			fmt.Printf("skipped    %s: %s needs a simulation\n", plant.Name, plant.Fault)
			continue
		}
		found, err := s.one(ctx, plant)
		if err != nil {
			return fmt.Errorf("%s: %w", plant.Name, err)
		}
		fmt.Println(found)
		missed = missed || found.Took == 0
		if err = found.Write(filepath.Join(s.flags.out, plant.Name+".yaml")); err != nil {
			return err
		}
	}
	if missed {
		return errFound
	}
	return nil
}

// chosen returns the plants with some names, or all if there is no name.
func chosen(names []string) ([]planted.Plant, error) {
	var plants []planted.Plant
	for _, plant := range planted.All {
		if len(names) == 0 || slices.Contains(names, plant.Name) {
			plants = append(plants, plant)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(plants, func(p planted.Plant) bool { return p.Name == name }) {
			return nil, fmt.Errorf("there is no planted bug %q", name)
		}
	}
	return plants, nil
}

// searchFor returns a search without runs.
func searchFor(plant planted.Plant) *report.Search {
	return &report.Search{
		Plant: plant.Name, Bug: plant.Bug, Fault: plant.Fault, Control: plant.Control, Expected: plant.Workloads, Commit: commit(),
	}
}

// one looks for one bug. The clients are built with it, too: some bugs are theirs.
func (s *search) one(ctx context.Context, plant planted.Plant) (*report.Search, error) {
	dir := filepath.Join(s.flags.out, plant.Name)
	binary, harness := filepath.Join(dir, "conclave"), filepath.Join(dir, "faults")
	defer func() { _, _ = os.Remove(binary), os.Remove(harness) }()
	if err := buildPlanted(ctx, plant, binary, harness); err != nil {
		return nil, err
	}
	result := searchFor(plant)
	began := time.Now()
	for seed := uint64(1); time.Since(began) < s.limit; seed++ {
		result.Runs++
		out := filepath.Join(dir, fmt.Sprint(seed))
		if err := os.RemoveAll(out); err != nil {
			return nil, err
		}
		found, err := s.run(ctx, harness, binary, plant, seed, out)
		if err != nil {
			return nil, err
		}
		if !found.Wrong() {
			if found.Verdict == report.Broken {
				result.Broken++
			}
			continue
		}
		result.Took, result.Seed = time.Since(began).Round(time.Second), seed
		result.Found(found, out)
		return result, os.RemoveAll(filepath.Join(out, "nodes"))
	}
	return result, nil
}

// buildPlanted builds the product and the harness with a bug.
func buildPlanted(ctx context.Context, plant planted.Plant, binary, harness string) error {
	dir, err := os.MkdirTemp("", "conclave-planted-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	overlay, err := plant.Overlay(ctx, ".", dir)
	if err != nil {
		return err
	}
	if err = rig.Build(ctx, ".", product, binary, "-overlay", overlay); err != nil {
		return err
	}
	return rig.Build(ctx, ".", "./test/faults", harness, "-overlay", overlay)
}

// run does one run in a process of its own and returns what came of it.
func (s *search) run(ctx context.Context, harness, binary string, plant planted.Plant, seed uint64, out string) (*report.Result, error) {
	cmd := exec.CommandContext(ctx, harness, "run", "--binary", binary, "--fault", plant.Fault, "--previous", binary, "--quiet",
		"--seed", fmt.Sprint(seed), "--duration", s.duration.String(), "--rate", fmt.Sprint(s.rate),
		"--delay", plant.Delay.String(), "--dir", out)
	if plant.Moves {
		cmd.Args = append(cmd.Args, "--nodes", "5", "--moves", "1")
	}
	text, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() > 1) {
		return nil, fmt.Errorf("%w: %s", err, text)
	}
	result, err := report.Read(filepath.Join(out, run.ResultFile))
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, text)
	}
	return result, nil
}
