package main

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// expectedSkip matches the message of a test that another command runs, or that cannot apply to a client.
var expectedSkip = regexp.MustCompile(`: (slow: |starts processes|runs in make |does not apply: )`)

// conclusive has the marks of the failures that a late machine cannot explain.
var conclusive = []string{"WARNING: DATA RACE", leaks.Mark, testtier.ViolationMark}

// testID names a test, or without Test its package.
type testID struct{ Package, Test string }

func (id testID) String() string { return id.Package + " " + id.Test }

// contains reports whether a test is this one, or within it.
func (id testID) contains(test testID) bool {
	return test.Package == id.Package && (id.Test == "" || strings.HasPrefix(test.Test+"/", id.Test+"/"))
}

// event is a line of `go test -json`.
type event struct {
	testID
	Action, Output string
	Elapsed        float64
}

// results collects the events of one run. It prints what `go test` prints without -v.
type results struct {
	out io.Writer
	// running has the output so far of each test and package that has not ended.
	running map[testID][]string
	passed  map[testID]bool
	// seconds has the duration of each top-level test.
	seconds map[testID]float64
	// failed has the tests that have failed. Each of those without a failed subtest is also in late if it or a parent
	// has found the machine late, and otherwise in unexplained.
	failed, late, unexplained []testID
	// skips has the name and message of each skipped test, apart from those that are expected.
	skips []string
	// checked is set if any test has passed.
	checked bool
	// broken is set if a package has not run all its tests, has printed a conclusive mark, or has failed for another reason.
	broken bool
}

func newResults(out io.Writer) *results {
	return &results{out: out, running: make(map[testID][]string), passed: make(map[testID]bool), seconds: make(map[testID]float64)}
}

func (r *results) onlyLate() bool { return !r.broken && len(r.unexplained) == 0 && len(r.late) > 0 }

func (r *results) read(events io.Reader) error {
	for lines := json.NewDecoder(events); lines.More(); {
		var e event
		if err := lines.Decode(&e); err != nil {
			_, _ = io.Copy(r.out, io.MultiReader(lines.Buffered(), events))
			r.broken = true
			return err
		}
		switch e.Action {
		case "build-output":
			r.print(e.Output)
		case "output":
			r.broken = r.broken || slices.ContainsFunc(conclusive, func(mark string) bool { return strings.Contains(e.Output, mark) })
			if !strings.HasPrefix(e.Output, "=== ") {
				r.running[e.testID] = append(r.running[e.testID], e.Output)
			}
		case "run":
			r.running[e.testID] = nil
		case "pass", "skip", "fail":
			r.end(e)
		}
	}
	return nil
}

func (r *results) print(lines ...string) { _, _ = io.WriteString(r.out, strings.Join(lines, "")) }

func (r *results) end(e event) {
	output := r.running[e.testID]
	delete(r.running, e.testID)
	r.passed[e.testID] = e.Action == "pass"
	r.checked = r.checked || e.Test != "" && e.Action == "pass"
	if e.Test != "" && !strings.Contains(e.Test, "/") {
		r.seconds[e.testID] = e.Elapsed
	}
	switch {
	case e.Action == "fail":
		r.fail(e.testID, output)
	case e.Test != "" && e.Action == "skip" && len(output) > 1:
		if !slices.ContainsFunc(output, expectedSkip.MatchString) {
			r.skips = append(r.skips, e.testID.String()+": "+strings.TrimSpace(output[len(output)-2])) // the last line is "--- SKIP"
		}
	case e.Test == "" && e.Action == "pass":
		r.print(output[max(0, len(output)-1):]...)
	}
}

func (r *results) fail(id testID, output []string) {
	inherited := slices.ContainsFunc(r.failed, id.contains)
	if id.Test == "" {
		for unfinished, lines := range r.running {
			if id.contains(unfinished) {
				r.print("unfinished: ", unfinished.Test, "\n", strings.Join(lines, ""))
			}
		}
		complete := slices.Contains(output, "FAIL\n") // a panic or a timeout omits this line
		r.broken = r.broken || !inherited || !complete
	} else if !inherited {
		r.unexplained = append(r.unexplained, id)
	}
	if slices.ContainsFunc(output, func(line string) bool { return strings.Contains(line, testtier.LateMark) }) {
		for _, test := range r.unexplained {
			if id.contains(test) {
				r.late = append(r.late, test)
			}
		}
		r.unexplained = slices.DeleteFunc(r.unexplained, id.contains)
	}
	r.failed = append(r.failed, id)
	r.print(output...)
}

// printSlowest prints the top-level tests that have taken long, in any order.
func (r *results) printSlowest(out io.Writer) {
	const least = 10
	for test, seconds := range r.seconds {
		if seconds >= least {
			_, _ = fmt.Fprintf(out, "%.0f s\t%s\n", seconds, test)
		}
	}
}
