//go:build unix

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

const subject = "github.com/conclavehq/conclave/internal/dev/gotest/testdata/subject"

func TestOnlyLateTestsAreRepeated(t *testing.T) {
	testtier.Slow(t)
	for _, c := range []struct {
		tests, report string
		passes        bool
	}{
		{"TestLateOnce", "repeated alone, and passed: " + subject + " TestLateOnce/a_(b)\n", true},
		{"TestLateParent", "repeated alone, and passed: " + subject + " TestLateParent/child\n", true},
		{"TestAlwaysLate", "repeated alone, and failed: " + subject + " TestAlwaysLate\n", false},
		{"TestUntimed", "", false},
		{"TestLateOnce|TestUntimed", "", false},
		{"TestLateOnce|TestLeak", "", false},
		{"TestLateRace", "", false},
		{"TestLateViolation", "", false},
		{"TestLatePanic", "", false},
	} {
		t.Run(c.tests, func(t *testing.T) {
			t.Setenv("SUBJECT_DIR", t.TempDir())
			var out, report strings.Builder
			err := runner{&out, &report, filepath.Join(t.TempDir(), "lock")}.run([]string{"-vet=off", "-run=" + c.tests, subject})
			if (err == nil) != c.passes || report.String() != c.report || !strings.Contains(out.String(), "--- FAIL") {
				t.Errorf("the result is %v, with the report %q and the output\n%s", err, report.String(), out.String())
			}
		})
	}
}

func TestSkipsAndEmptyRunsAreReported(t *testing.T) {
	testtier.Slow(t)
	var out, report strings.Builder
	r := runner{&out, &report, filepath.Join(t.TempDir(), "lock")}
	err := r.run([]string{"-vet=off", "-short", "-run=TestSkip|TestPass", subject})
	if got := report.String(); err != nil || strings.Count(got, "\n") != 1 || !strings.HasPrefix(got, "skipped "+subject+" TestSkipWithoutATool: ") || !strings.HasSuffix(got, ": needs a tool\n") {
		t.Errorf("the result is %v, with the report %q", err, got)
	}
	for _, tests := range []string{"TestRenamed", "TestSkipWithoutATool"} {
		if err := r.run([]string{"-vet=off", "-run=" + tests, subject}); err == nil {
			t.Errorf("%s has passed without running", tests)
		}
	}
}
