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

// huntPrefix begins the name of the file with a hunt's totals.
const huntPrefix = "hunt-"

// drawnDuration is the time under faults of a drawn run, in hunts and for mutants alike.
const drawnDuration = 30 * time.Second

// nameTime is the layout of the time in a file name.
const nameTime = "0102T150405"

// hunt runs the simulations of consecutive seeds.
type hunt struct {
	out, binary, commit string
	first, seeds, twice uint64
	jobs                int
	duration, limit     time.Duration
	// budget, if positive, is the CPU time after which no more runs start.
	budget time.Duration

	began time.Time
	cover coverage

	mu    sync.Mutex // protects done and costs, and orders the output
	done  report.Hunt
	costs map[uint64]time.Duration // CPU time by seed
}

func simCommand() *cobra.Command {
	var h hunt
	cmd := &cobra.Command{
		Use:   "sim",
		Short: "Simulate runs whose seeds draw their nodes, workloads and faults",
		Args:  none,
		RunE:  func(cmd *cobra.Command, _ []string) error { return h.all(cmd.Context()) },
	}
	cmd.Flags().StringVar(&h.out, "out", "runs", "directory for the totals, and for the runs that fail")
	cmd.Flags().StringVar(&h.binary, "binary", "", "the simulator (default: built from this source)")
	cmd.Flags().Uint64Var(&h.first, "seed", 1, "the first seed")
	cmd.Flags().Uint64Var(&h.seeds, "seeds", 20, "number of consecutive seeds")
	cmd.Flags().Uint64Var(&h.twice, "twice-every", 20, "run one in this many seeds twice, and compare the traces")
	cmd.Flags().IntVar(&h.jobs, "jobs", runtime.NumCPU(), "number of concurrent runs")
	cmd.Flags().DurationVar(&h.duration, "duration", drawnDuration, "simulated time under faults in each run")
	cmd.Flags().DurationVar(&h.limit, "limit", 24*time.Hour, "real time after which no more runs start")
	h.cover.flag(cmd)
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
	if h.commit = report.UnknownCommit; h.binary == "" {
		h.commit = commit()
		if h.binary, err = h.cover.build(ctx, filepath.Join(h.out, programs)); err != nil {
			return err
		}
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	var runs sync.WaitGroup
	slots := make(chan struct{}, h.jobs)
	h.began, h.done = time.Now(), report.Hunt{Commit: h.commit, FirstSeed: h.first, Duration: h.duration}
	h.costs = make(map[uint64]time.Duration)
	for i := range h.seeds {
		if slots <- struct{}{}; ctx.Err() != nil || i > 0 && h.exhausted() {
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
	fmt.Println("in all:", &h.done)
	h.cover.print()
	unfinished := h.done.Unfinished()
	if len(unfinished) > 0 {
		fmt.Println("these drills never completed:", unfinished)
	}
	if ctx.Err() == nil && len(h.done.Failed)+len(unfinished) > 0 {
		return errFound
	}
	return context.Cause(ctx)
}

func (h *hunt) exhausted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.began) > h.limit || h.budget > 0 && h.done.CPU >= h.budget
}

// one runs a seed, and keeps its directory only if it fails.
func (h *hunt) one(ctx context.Context, seed uint64) error {
	dir := filepath.Join(h.out, fmt.Sprintf("sim-%d-%s", seed, time.Now().UTC().Format(nameTime)))
	result, err := sim.Run(ctx, spec.Draw(seed, h.duration), sim.Options{Binary: h.binary, Out: dir, Commit: h.commit})
	repeats := seed%h.twice == 0
	if err == nil && repeats {
		_, _, err = sim.Replay(ctx, dir, 0)
	}
	switch {
	case errors.Is(err, sim.ErrDiverged):
		result.Verdict, result.Failures, repeats = report.Broken, append(result.Failures, err.Error()), false
	case ctx.Err() != nil && result == nil:
		return os.RemoveAll(dir)
	case ctx.Err() != nil && result.Verdict != "": // the run is complete, but maybe not its replay
		repeats = repeats && err == nil
	case err != nil:
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.costs[seed] = result.CPU
	if h.done.Add(result); repeats {
		h.done.Repeated++
	}
	if err := h.cover.add(ctx, dir, &h.done); err != nil {
		return err
	}
	h.done.Wall = time.Since(h.began).Round(time.Second)
	if err := spec.Write(filepath.Join(h.out, fmt.Sprintf("%s%d-%s.yaml", huntPrefix, h.first, h.began.UTC().Format(nameTime))), h.done); err != nil {
		return err
	}
	if result.Verdict != report.Passed {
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
			if tell(result, dir); stopAt != 0 {
				return fmt.Errorf("--stacks-at %v was not reached: the run has ended after %v", stopAt, result.Took)
			}
			if result.Verdict != report.Passed {
				return errFound
			}
			return nil
		},
	}
	cmd.Flags().DurationVar(&stopAt, "stacks-at", 0, "stop at this simulated time, and save all stacks and the nodes' files")
	return cmd
}
