package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/run"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// The exit code is 0 only when every run has passed and all together were enough.
func TestExitCodes(t *testing.T) {
	passed := report.Result{Verdict: report.Passed, Injections: 3, ByFault: map[string]int{"F01": 3}, Cells: []report.Cell{{Operations: 50}}}
	violated, idle, broken := passed, passed, passed
	violated.Verdict, idle.Verdict, broken.Verdict = report.Violated, report.Inconclusive, report.Broken
	for _, c := range []struct {
		what    string
		faults  []string
		results []report.Result
		failed  error
		least   totals
		want    int
	}{
		{"passed", []string{"F01"}, []report.Result{passed}, nil, totals{}, 0},
		{"enough together", []string{"F01", "F01"}, []report.Result{passed, passed}, nil, totals{operations: 100, injections: 6}, 0},
		{"violated first", []string{"F01", "F01"}, []report.Result{violated, passed}, nil, totals{}, 1},
		{"inconclusive", []string{"F01"}, []report.Result{idle}, nil, totals{}, 1},
		{"broken", []string{"F01"}, []report.Result{broken}, nil, totals{}, 1},
		{"too few operations", []string{"F01"}, []report.Result{passed}, nil, totals{operations: 51}, 2},
		{"too few injections", []string{"F01"}, []report.Result{passed}, nil, totals{injections: 4}, 2},
		{"a fault of which there was none", []string{"F01", "F02"}, []report.Result{passed, passed}, nil, totals{injections: 1}, 2},
		{"found, and too little", []string{"F01"}, []report.Result{violated}, nil, totals{operations: 51}, 1},
		{"no run", []string{"F01"}, nil, errors.New("no cluster"), totals{}, 2},
	} {
		var specs []spec.Spec
		for _, f := range c.faults {
			specs = append(specs, spec.Spec{Fault: f})
		}
		done := 0
		err := doAll(t.Context(), specs, runFlags{binary: "conclave", previous: "conclave"}, c.least,
			func(context.Context, spec.Spec, string, runFlags, []spec.Injection) (*report.Result, error) {
				if done++; c.failed != nil {
					return nil, c.failed
				}
				return &c.results[done-1], nil
			})
		if got := exitCode(err); got != c.want || done != len(c.faults) {
			t.Errorf("%s: %d after %d runs, want %d: %v", c.what, got, done, c.want, err)
		}
	}
}

// A run that ended before it had a result is named, and the others are in the table.
func TestTableWithoutAResult(t *testing.T) {
	there, gone := t.TempDir(), t.TempDir()
	passed := report.Result{
		Spec: spec.Spec{Fault: "F01", Seed: 7}, Verdict: report.Passed, Injections: 3, ByFault: map[string]int{"F01": 3},
		Cells: []report.Cell{{Workload: "lease", Operations: 4321}},
	}
	if err := passed.Write(filepath.Join(there, run.ResultFile)); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := table(&text, home, []string{gone, there}); err == nil || !strings.Contains(err.Error(), gone) {
		t.Errorf("of the run without a result is said: %v", err)
	}
	if !strings.Contains(text.String(), "4,321") {
		t.Errorf("the run with a result is missing:\n%s", text.String())
	}
	if err := table(io.Discard, home, []string{gone}); err == nil {
		t.Error("a table of nothing is written, without an error")
	}
}

// The scorecard is what the harness makes of its data, and is replaced by that of other
// runs only when all of them can be read.
func TestScorecardIsMade(t *testing.T) {
	recorded, err := os.ReadFile(pageFile)
	if err != nil {
		t.Fatal(err)
	}
	var made strings.Builder
	if err = table(&made, ".", nil); err != nil || made.String() != string(recorded) {
		t.Errorf("%s is not made of %s; `go run ./test/faults grid --record` makes it: %v", pageFile, cardFile, err)
	}

	home, there := t.TempDir(), t.TempDir()
	passed := report.Result{Spec: spec.Spec{Fault: "F01"}, Verdict: report.Passed, Cells: []report.Cell{{Workload: "queues", Operations: 9}}}
	if err = passed.Write(filepath.Join(there, run.ResultFile)); err != nil {
		t.Fatal(err)
	}
	if err = recordTable(home, []string{there, t.TempDir()}, false); err == nil {
		t.Error("a run without a result is left out of the scorecard")
	}
	if files, _ := os.ReadDir(home); len(files) > 0 {
		t.Errorf("and still there is %v", files)
	}
	if err = recordTable(home, []string{there}, false); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(home, pageFile))
	if made.Reset(); err != nil || table(&made, home, nil) != nil || made.String() != string(page) || !strings.Contains(made.String(), "| F01 kill-one | open | 1 | 1 |") {
		t.Errorf("%v; what was recorded is\n%s", err, page)
	}

	// Runs of other faults join them, if that is asked for; more of the same cannot.
	other := t.TempDir()
	passed.Spec.Fault = "all"
	if err = passed.Write(filepath.Join(other, run.ResultFile)); err != nil {
		t.Fatal(err)
	}
	if err = recordTable(home, []string{other}, true); err != nil {
		t.Fatal(err)
	}
	if made.Reset(); table(&made, home, nil) != nil || !strings.Contains(made.String(), "| F01 kill-one | open | 1 | 1 |") || !strings.Contains(made.String(), "| all | open | 1 | 1 |") {
		t.Errorf("with another run it is\n%s", &made)
	}
	if err = recordTable(home, []string{other}, true); err == nil {
		t.Error("the same run is counted twice")
	}

	// A search joins the runs, and takes the place of an older one.
	for _, bug := range []string{"old", "new"} {
		found := filepath.Join(t.TempDir(), "mutant_01.yaml")
		if err = (&report.Search{Plant: "mutant_01", Bug: bug + " bug", Took: time.Second}).Write(found); err != nil {
			t.Fatal(err)
		}
		if err = recordTable(home, []string{found}, false); err != nil {
			t.Fatal(err)
		}
	}
	if made.Reset(); table(&made, home, nil) != nil || !strings.Contains(made.String(), "| F01 kill-one | open | 1 | 1 |") ||
		!strings.Contains(made.String(), "new bug") || strings.Contains(made.String(), "old bug") {
		t.Errorf("with a search it is\n%s", &made)
	}
}

// What selects nothing is an error, not a success.
func TestSelections(t *testing.T) {
	if specs, err := specsOf(spec.Spec{Fault: "none"}, nil, true); err == nil {
		t.Errorf("one run for each of no faults: %v", specs)
	}
	if specs, err := specsOf(spec.Spec{Fault: "network"}, nil, true); err != nil || len(specs) != 7 {
		t.Errorf("%d runs for the network: %v", len(specs), err)
	}
	if plants, err := chosen([]string{"mutant_01", "mutant_none"}); err == nil || !strings.Contains(err.Error(), "mutant_none") {
		t.Errorf("a bug that nobody planted is looked for: %v, %v", plants, err)
	}
	if plants, err := chosen([]string{"mutant_03"}); err != nil || len(plants) != 1 || plants[0].Name != "mutant_03" {
		t.Errorf("chosen: %v, %v", plants, err)
	}
	if plants, err := chosen(nil); err != nil || len(plants) < 27 {
		t.Errorf("of all %d are chosen: %v", len(plants), err)
	}
}

// Each run has its data to itself.
func TestWork(t *testing.T) {
	one, other := workOf(runFlags{work: "/disk"}, "runs/F01-1"), workOf(runFlags{work: "/disk"}, "runs/F01-2")
	if one == other || !strings.HasPrefix(one, "/disk/") {
		t.Errorf("two runs work in %s and %s", one, other)
	}
	if got := workOf(runFlags{}, "runs/F01-1"); got != "runs/F01-1/nodes" {
		t.Errorf("a run works in %s", got)
	}
}

// Specs of seeds say what they once found, and are short.
func TestSpecsOfSeeds(t *testing.T) {
	for _, s := range specsIn(t, "specs/regress/*.yaml") {
		if s.Why == "" || s.Duration > 15*time.Second || len(s.Schedule()) == 0 {
			t.Errorf("%s, seed %d, does not say why, or takes %v, or has no injections", s.Fault, s.Seed, s.Duration)
		}
	}
}

// The faults that cannot be simulated have at least two more real turns than that of once.yaml, on any
// machine.
func TestSpecsOfCI(t *testing.T) {
	turns := map[string]int{}
	for _, s := range specsIn(t, "specs/ci-*.yaml") {
		faults, err := s.Faults()
		if err != nil {
			t.Fatal(err)
		}
		schedule := s.Schedule()
		if len(schedule) != s.Injections || s.Injections < 2*len(faults) || s.Injections%len(faults) != 0 {
			t.Errorf("%s: %d turns, %d of them in the schedule, are no whole rounds of %d faults, two at least",
				s.Fault, s.Injections, len(schedule), len(faults))
		}
		for _, injection := range schedule {
			turns[injection.Fault]++
		}
	}
	for _, f := range fault.All {
		if f.Real && turns[f.ID] == 0 {
			t.Errorf("CI has no turn of %s", f.ID)
		}
	}
}

// No real spec leaves out a workload or the production profile, and once.yaml has every fault.
func TestSpecsCoverEverything(t *testing.T) {
	for _, s := range append(specsIn(t, "specs/*.yaml"), specsIn(t, "specs/regress/*.yaml")...) {
		if len(s.Workloads) > 0 || s.Profile != spec.Production {
			t.Errorf("%s: workloads %v in the profile %q", s.Fault, s.Workloads, s.Profile)
		}
	}
	if s := specsIn(t, "specs/once.yaml")[0]; s.Fault != "all" || len(s.Schedule()) != len(fault.All) {
		t.Errorf("once.yaml has %d turns of %q, want one of each fault", len(s.Schedule()), s.Fault)
	}
}

// specsIn reads the specs of some files, of which there is one at least.
func specsIn(t *testing.T, pattern string) (specs []spec.Spec) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("there is no file %s: %v", pattern, err)
	}
	for _, file := range files {
		s, err := spec.Read(file)
		if err != nil {
			t.Error(err)
		}
		specs = append(specs, s)
	}
	return specs
}
