package sim

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// simulator is the path of the binary.
type simulator string

func (binary simulator) run(t *testing.T, s spec.Spec) (result *report.Result, dir string) {
	t.Helper()
	s, err := s.Complete()
	testkit.Must(t, err)
	dir = t.TempDir()
	result, err = Run(t.Context(), s, Options{Binary: string(binary), Out: dir})
	testkit.Must(t, err)
	return result, dir
}

func TestSimulator(t *testing.T) {
	path, err := Build(t.Context(), t.TempDir(), nil)
	testkit.Must(t, err)
	binary := simulator(path)
	t.Run("replay", binary.replay)
	t.Run("lying disks", func(t *testing.T) { binary.control(t, 1, "F15", "registers", spec.Sim{}, spec.Sim{LyingDisks: true}) })
	t.Run("drift", func(t *testing.T) {
		binary.control(t, 1, "F01", "leases", spec.Sim{Drift: 500}, spec.Sim{Drift: 300_000})
	})
	t.Run("client drift", func(t *testing.T) {
		binary.control(t, 30, spec.None, "workers", spec.Sim{ClientDrift: 10_000}, spec.Sim{ClientDrift: 400_000})
	})
}

func (binary simulator) replay(t *testing.T) {
	t.Parallel()
	s := spec.Spec{Fault: "F12,F22,F33", Workloads: []string{"mutexes"}, Rate: 0.01, Duration: 20 * time.Second, Sim: &spec.Sim{Stutter: time.Millisecond}}
	first, dir := binary.run(t, s)
	if first.Verdict != report.Passed {
		t.Fatalf("%+v", first)
	}
	_, _, err := Replay(t.Context(), dir, 0)
	testkit.Must(t, err)
	s.Seed = 2
	if other, _ := binary.run(t, s); other.Trace == first.Trace {
		t.Errorf("two seeds have the trace %s", first.Trace)
	}

	_, stopped, err := Replay(t.Context(), dir, 15*time.Second)
	if !errors.Is(err, ErrStopped) {
		t.Fatal(err)
	}
	read := func(path ...string) string {
		text, err := os.ReadFile(filepath.Join(path...))
		testkit.Must(t, err)
		return string(text)
	}
	if log := read(stopped, "nodes/logs/n1.log"); log == "" || !strings.HasPrefix(read(dir, "nodes/logs/n1.log"), log) {
		t.Error("the run differs before it is stopped")
	}
	if files, _ := os.ReadDir(filepath.Join(stopped, "nodes/n1/data")); len(files) == 0 || !strings.Contains(read(stopped, LogFile), "dragonboat") {
		t.Error("the stacks or the files of the nodes are missing")
	}
}

// control requires that a run passes in a legal world, and fails in one that breaks an assumption. It tries
// so many seeds, because a rare race does not occur in every run.
func (binary simulator) control(t *testing.T, seeds uint64, fault, workload string, legal, broken spec.Sim) {
	t.Parallel()
	s := spec.Spec{Fault: fault, Workloads: []string{workload}, Profile: spec.Open, Rate: 0.1, Sim: &legal}
	if result, _ := binary.run(t, s); result.Verdict != report.Passed {
		t.Errorf("with %+v: %+v", legal, result)
	}
	s.Sim = &broken
	for s.Seed = 1; s.Seed <= seeds; s.Seed++ {
		if result, _ := binary.run(t, s); result.Wrong() {
			return
		}
	}
	t.Errorf("%d runs pass with %+v", seeds, broken)
}

// A panic of a node ends the simulator. It counts against the product, unlike a failure of the simulator.
func TestCrashIsAResult(t *testing.T) {
	for said, byNodes := range map[string]bool{"panic: oops": true, "simulator: goroutines spin": false} {
		script := filepath.Join(t.TempDir(), "script")
		testkit.Must(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\necho started\necho %s\nexit 2\n", said), 0o700))
		result, _ := simulator(script).run(t, spec.Draw(1, time.Minute))
		if result.Verdict != report.Broken || result.Wrong() != byNodes || !strings.HasSuffix(result.Failures[0], said) {
			t.Errorf("%s: %+v", said, result)
		}
	}
}

// If a variable is renamed, go:linkname silently creates a new one.
func TestLocalVariablesExist(t *testing.T) {
	source, err := os.ReadFile("backend/locals.go")
	testkit.Must(t, err)
	links := regexp.MustCompile(`go:linkname \w+ (\S+)\.(\w+)\n`).FindAllStringSubmatch(string(source), -1)
	if len(links) == 0 {
		t.Fatal("no variable was found")
	}
	for _, link := range links {
		declared := regexp.MustCompile(link[2] + ` (sync\.Mutex|atomic\.Pointer\[|struct { mu struct { sync\.Mutex files map)`)
		out, err := exec.CommandContext(t.Context(), "go", "doc", "-u", "-c", link[1], link[2]).CombinedOutput()
		if err != nil || !declared.MatchString(strings.Join(strings.Fields(string(out)), " ")) {
			t.Errorf("%s.%s has changed: %v\n%s", link[1], link[2], err, out)
		}
	}
}
