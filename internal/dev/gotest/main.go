// Command gotest is `go test` for the Makefile. It runs a failed test again, alone, if that test has found the
// machine late (testtier.Timed). It repeats no other failure, and no test twice. A run
// in which no test passes fails.
//
// Its flags are those of `go test`, each as one argument, such as -run=PATTERN.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/lockedfile"
)

// reportVariable names a file to which the repetitions, the skips and the slowest tests are appended.
const reportVariable = "CONCLAVE_TEST_REPORT"

func main() {
	report := io.Discard
	if name := os.Getenv(reportVariable); name != "" {
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
		exitOn(err)
		report = file
	}
	exitOn(runner{out: os.Stdout, report: report, lock: filepath.Join(os.TempDir(), fmt.Sprint("conclave-gotest-", os.Getuid()))}.run(os.Args[1:]))
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(1)
	}
}

type runner struct {
	out, report io.Writer
	// lock is a file that all runs on this machine share, and that a repetition has for itself.
	lock string
}

func (r runner) run(args []string) error {
	var first *results
	err := r.locked(os.O_RDONLY, func() (err error) {
		first, err = r.goTest(args)
		return err
	})
	if first == nil {
		return err
	}
	first.printSlowest(r.report)
	for _, message := range first.skips {
		_, _ = fmt.Fprintln(r.report, "skipped", message)
	}
	if err == nil && !first.checked {
		return errors.New("no test has run")
	}
	if err == nil || !first.onlyLate() {
		return err
	}
	return r.locked(os.O_WRONLY, func() error { return r.repeat(args, first.late) })
}

func (r runner) repeat(args []string, tests []testID) error {
	var failures []error
	for _, test := range tests {
		again, err := r.goTest(narrow(args, test))
		outcome := "passed"
		if err != nil || !again.passed[test] {
			outcome, failures = "failed", append(failures, fmt.Errorf("%s has failed twice", test))
		}
		_, _ = fmt.Fprintf(io.MultiWriter(r.out, r.report), "repeated alone, and %s: %s\n", outcome, test)
	}
	return errors.Join(failures...)
}

// locked calls do under the lock, which is exclusive in a mode that can write.
func (r runner) locked(mode int, do func() error) error {
	lock, err := lockedfile.OpenFile(r.lock, mode|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written
	return do()
}

func (r runner) goTest(args []string) (*results, error) {
	found := newResults(r.out)
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return found, err
	}
	if err := cmd.Start(); err != nil {
		return found, err
	}
	return found, errors.Join(found.read(events), cmd.Wait())
}

// narrow returns the arguments that run only one test.
func narrow(args []string, test testID) []string {
	end := slices.Index(args, "-args")
	if end < 0 {
		end = len(args)
	}
	flags := slices.DeleteFunc(slices.Clone(args[:end]), func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(test.Test), "/", "$/^") + "$"
	return slices.Concat([]string{test.Package}, flags, []string{"-count=1", "-run=" + pattern}, args[end:])
}
