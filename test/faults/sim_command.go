package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim"
)

// simulates reports whether a command line needs neither root nor namespaces.
func simulates(args []string) bool {
	return slices.Index(args, "sim") == 0 || slices.Contains(args, "--sim")
}

// hunt runs the simulations of consecutive seeds.
type hunt struct {
	out, binary, commit string
	first, seeds, twice uint64
	jobs                int
	duration, limit     time.Duration

	mu                     sync.Mutex // protects the fields below, and orders the output
	runs, repeated, failed int
	done                   totals
	simulated, cpu         time.Duration
}

func simCommand() *cobra.Command {
	var h hunt
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "Simulate runs whose seeds draw their nodes, workloads and faults",
		Args:  none,
		RunE:  func(cmd *cobra.Command, _ []string) error { return h.all(cmd.Context()) },
	}
	cmd.Flags().StringVar(&h.out, "out", "runs", "directory for the runs that fail")
	cmd.Flags().StringVar(&h.binary, "binary", "", "the simulator (default: built from this source)")
	cmd.Flags().Uint64Var(&h.first, "seed", 1, "the first seed")
	cmd.Flags().Uint64Var(&h.seeds, "seeds", 20, "number of consecutive seeds")
	cmd.Flags().Uint64Var(&h.twice, "twice-every", 20, "run one in this many seeds twice, and compare the traces")
	cmd.Flags().IntVar(&h.jobs, "jobs", runtime.NumCPU(), "number of concurrent runs")
	cmd.Flags().DurationVar(&h.duration, "duration", time.Minute, "simulated time under faults in each run")
	cmd.Flags().DurationVar(&h.limit, "limit", 24*time.Hour, "real time after which no more runs start")
	cmd.AddCommand(simReplayCommand(), simMutantsCommand())
	return cmd
}

func (h *hunt) all(ctx context.Context) (err error) {
	if h.jobs < 1 || h.seeds < 1 || h.twice < 1 || h.limit <= 0 {
		return errors.New("--jobs, --seeds, --twice-every and --limit must be positive")
	}
	if err := spec.Draw(h.first, h.duration).Check(); err != nil {
		return err
	}
	if h.commit = commit(); h.binary == "" {
		if h.binary, err = sim.Build(ctx, filepath.Join(h.out, programs), nil); err != nil {
			return err
		}
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	var runs sync.WaitGroup
	slots, began := make(chan struct{}, h.jobs), time.Now()
	for i := range h.seeds {
		if slots <- struct{}{}; ctx.Err() != nil || i > 0 && time.Since(began) > h.limit {
			break
		}
		runs.Go(func() {
			defer func() { <-slots }()
			if err := h.one(ctx, h.first+i); err != nil {
				abort(fmt.Errorf("seed %d: %w", h.first+i, err))
			}
		})
	}
	runs.Wait()
	fmt.Printf("in all: %d runs, %d failed, %d repeated exactly; %v simulated in %v of CPU time; %d injections, %d operations checked\n",
		h.runs, h.failed, h.repeated, h.simulated.Round(time.Second), h.cpu.Round(time.Second), h.done.injections, h.done.operations)
	if ctx.Err() == nil && h.failed > 0 {
		return errFound
	}
	return context.Cause(ctx)
}

// one runs a seed, and keeps its directory only if it fails.
func (h *hunt) one(ctx context.Context, seed uint64) error {
	dir := filepath.Join(h.out, fmt.Sprintf("sim-%d-%s", seed, time.Now().UTC().Format("0102T150405")))
	result, err := sim.Run(ctx, spec.Draw(seed, h.duration), sim.Options{Binary: h.binary, Out: dir, Commit: h.commit})
	repeats := seed%h.twice == 0
	if err == nil && repeats {
		_, _, err = sim.Replay(ctx, dir, 0)
	}
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.runs, h.simulated, h.cpu = h.runs+1, h.simulated+result.Took, h.cpu+result.CPU
	if h.done.add(result); repeats {
		h.repeated++
	}
	if result.Verdict != report.Passed {
		h.failed++
		tell(result, dir)
		return nil
	}
	tell(result, fmt.Sprint("seed ", seed))
	return os.RemoveAll(dir)
}

func simReplayCommand() *cobra.Command {
	var stopAt time.Duration
	cmd := &cobra.Command{
		Use:   "replay RUN",
		Short: "Repeat a simulated run exactly, with the simulator in its directory",
		Args:  between(1, 1),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			result, dir, err := sim.Replay(cmd.Context(), dirs[0], stopAt)
			if errors.Is(err, sim.ErrStopped) {
				fmt.Printf("stopped at %v: the stacks are in %s, and the nodes' files beside it\n", stopAt, filepath.Join(dir, sim.LogFile))
				return nil
			}
			if err != nil {
				return err
			}
			if tell(result, dir); result.Verdict != report.Passed {
				return errFound
			}
			return nil
		},
	}
	cmd.Flags().DurationVar(&stopAt, "stacks-at", 0, "stop at this simulated time, and save all stacks and the nodes' files")
	return cmd
}
