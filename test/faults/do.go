package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/run"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim"
)

// doer does one run; see do.
type doer func(ctx context.Context, s spec.Spec, dir string, flags runFlags, schedule []spec.Injection) (*report.Result, error)

// doAll does runs one after the other and tells each.
func doAll(ctx context.Context, specs []spec.Spec, flags runFlags, least totals, do doer) error {
	if err := flags.fits(len(specs)); err != nil {
		return err
	}
	if err := flags.build(ctx, specs); err != nil {
		return err
	}
	var wrong []string
	var done totals
	for _, s := range specs {
		dir := filepath.Join(flags.out, fmt.Sprintf("%s-%d-%s", name(s), s.Seed, time.Now().UTC().Format("0102T150405")))
		if flags.dir != "" {
			dir = flags.dir
		}
		result, err := do(ctx, s, dir, flags, nil)
		if err = ended(result, dir, err); err != nil {
			return err
		}
		tell(result, dir)
		if result.Verdict != report.Passed {
			wrong = append(wrong, fmt.Sprintf("%s %s: %s", result.Verdict, result.Spec.Fault, first(result)))
		}
		done.add(result)
	}
	if len(specs) > 1 {
		fmt.Printf("in all: %d runs, %d injections, %d operations checked\n", len(specs), done.injections, done.operations)
		for _, line := range wrong { // the end is what one sees of a long log
			fmt.Println(line)
		}
	}
	few := done.prove(least, specs)
	if len(wrong) > 0 && few != nil {
		fmt.Println(few)
	}
	if len(wrong) > 0 {
		return errFound
	}
	return few
}

// first is the first thing that was wrong in a run. What follows often only comes of it.
func first(r *report.Result) string {
	all := append(slices.Clone(r.Failures), r.Unjudged)
	for _, c := range r.Cells {
		all = append(all, c.Proof...)
	}
	for _, what := range append(all, r.Idle...) {
		if what != "" {
			return what
		}
	}
	return "see its directory"
}

// ended is why a run has no verdict that counts: there is no result, or the user has
// ended it.
func ended(r *report.Result, dir string, err error) error {
	if err == nil && r.Verdict == report.Interrupted {
		return fmt.Errorf("%s: %s", dir, r.Unjudged)
	}
	return err
}

// name is what a run's directory is called after.
func name(s spec.Spec) string {
	if _, ok := fault.Find(s.Fault); ok || len(s.Fault) <= 12 {
		return s.Fault
	}
	return "mixed"
}

func do(ctx context.Context, s spec.Spec, dir string, flags runFlags, schedule []spec.Injection) (*report.Result, error) {
	if flags.sim {
		return sim.Run(ctx, s, sim.Options{Binary: flags.binary, Out: dir, Commit: commit()})
	}
	opt := run.Options{
		Binary: flags.binary, Previous: flags.previous, Out: dir, Work: workOf(flags, dir),
		Schedule: schedule, Commit: commit(),
	}
	if !flags.quiet {
		opt.Log = os.Stderr
	}
	result, err := run.Do(ctx, s, opt)
	if flags.work != "" {
		_ = os.Remove(filepath.Dir(opt.Work)) // stays when the run has left its data
	}
	return result, err
}

// workOf is where the data of one run goes: what a failed one leaves there must not be
// what the next one begins with.
func workOf(flags runFlags, dir string) string {
	if flags.work == "" {
		return filepath.Join(dir, "nodes")
	}
	return filepath.Join(flags.work, filepath.Base(dir), "nodes")
}

// tell says in a few lines what came of a run.
func tell(r *report.Result, dir string) {
	times := fmt.Sprintf("; %v of CPU time", r.CPU.Round(time.Second))
	if r.Spec.Sim == nil { // a drawn run may have no steady writer
		times = fmt.Sprintf("; recovery p99 %v, outage p50 %v p99 %v (%d)", r.Recovery.P99, r.Outage.P50, r.Outage.P99, r.Outage.Count)
	}
	fmt.Printf("%-12s %s in %v: %d injections, %d operations checked%s  %s\n",
		r.Verdict, r.Spec.Fault, r.Took.Round(time.Second), r.Injections, r.Operations(), times, dir)
	if r.Spec.Moves > 0 {
		fmt.Printf("    %d moves completed\n", r.Moves)
	}
	for _, failure := range r.Failures {
		fmt.Println("    " + failure)
	}
	if r.Unjudged != "" {
		fmt.Println("    " + r.Unjudged)
	}
	for _, idle := range r.Idle {
		fmt.Println("    " + idle)
	}
	for _, c := range r.Cells {
		for _, proof := range c.Proof {
			fmt.Printf("    %s: %s\n", c.Workload, proof)
		}
	}
	switch {
	case r.Verdict == report.Passed:
	case r.Spec.Sim != nil:
		fmt.Printf("    replay: go run ./test/faults sim replay '%s'\n", strings.ReplaceAll(dir, "'", `'\''`))
	default:
		fmt.Println("    again: " + r.Spec.Command())
	}
}
