//go:build linux && amd64 && !race

package simtest

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/sim/overlay"
	"github.com/conclavehq/conclave/test/sim/world"
)

const (
	// needsReality is the reason for which Real skips a test in a simulation.
	needsReality = "this test runs outside the simulation"
	// realTimeVariable turns the simulation off.
	realTimeVariable = "CONCLAVE_TEST_REAL_TIME"
	// overlayVariable repeats the file of `go test -overlay`, which a test cannot find out.
	overlayVariable = "CONCLAVE_TEST_OVERLAY"
)

// passedVariables are all that a simulated test gets of the environment, because its size changes the run.
var passedVariables = []string{
	"CONCLAVE_TEST_TIER", "CONCLAVE_TEST_REMOTE", "CONCLAVE_TEST_LOG", "CONCLAVE_TEST_MOVES", "CONCLAVE_TEST_KILLS", "CONCLAVE_TEST_SHARDS",
}

// Each runs each test of a package in a simulation of its own, so that no result depends on the machine's load.
// TestMain calls it with the function that runs the tests, which must not return. All nodes of a test are in the
// first process, whose temporary directory is on a simulated disk.
//
// The tests run in real time with -race, -cover or a flag of the package, on other platforms, and with CONCLAVE_TEST_REAL_TIME.
func Each(m *testing.M, main func()) {
	flag.Parse()
	if world.Available() {
		world.Run(world.Config{Seed: Seed()}, func(w *world.World) int {
			if err := os.Setenv("TMPDIR", w.Home().NewDisk("tmp", 1<<40).Path()); err != nil {
				panic(err)
			}
			main()
			return 1
		})
	}
	realTime := os.Getenv(realTimeVariable) != "" || testing.CoverMode() != ""
	flag.Visit(func(f *flag.Flag) { realTime = realTime || !strings.HasPrefix(f.Name, "test.") })
	if realTime {
		testtier.EachTimed(m)
	} else {
		testtier.WrapEach(m, simulateOrRun)
	}
	main()
}

// Real must begin a test that Each cannot simulate, because it starts a program, measures the machine or uses synctest.
func Real(t *testing.T) {
	if world.Available() {
		t.Skip(needsReality)
	}
}

// simulator is the package's test binary with the overlay. Its file has no name, so nothing has to remove it.
var simulator = sync.OnceValues(func() (*os.File, error) {
	dir, err := os.MkdirTemp("", "conclave-simtest-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	// With an empty build cache, concurrent builds would each compile all dependencies.
	lock, err := os.Create(filepath.Join(os.TempDir(), fmt.Sprint("conclave-simtest-", os.Getuid())))
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, err
	}
	var planted struct{ Replace map[string]string }
	if name := os.Getenv(overlayVariable); name != "" {
		text, err := os.ReadFile(name)
		if err = errors.Join(err, json.Unmarshal(text, &planted)); err != nil {
			return nil, err
		}
	}
	if err := overlay.Go(context.Background(), planted.Replace, "test", "-c", "-vet=off", "-o", filepath.Join(dir, "test")); err != nil {
		return nil, err
	}
	return os.Open(filepath.Join(dir, "test"))
})

// simulateOrRun runs a test with each seed, or once in this process if it calls Real.
func simulateOrRun(t *testing.T, test func(*testing.T)) {
	binary, pattern := testkit.Value(simulator())(t), "^"+t.Name()+"$"
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		pattern += "/" + subtests
	}
	for i := range number(seedsVariable) {
		cmd := exec.CommandContext(testkit.Within(t, timeout), fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), binary.Fd()),
			"-test.v", "-test.parallel=100", "-test.run="+pattern, fmt.Sprint("-test.short=", testing.Short()))
		cmd.Args[0], cmd.Env = "test", []string{fmt.Sprint(seedVariable, "=", Seed()+i)}
		for _, name := range passedVariables {
			cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
		}
		text, err := cmd.CombinedOutput()
		switch out := string(text); {
		case err != nil:
			t.Fatalf("%s%v\nreplay it with %s=%d", out, err, seedVariable, Seed()+i)
		case strings.Contains(out, needsReality):
			test(t)
			return
		case strings.Contains(out, "\n--- SKIP: "+t.Name()+" "):
			t.Skip(out)
		case !strings.Contains(out, "\n--- PASS: "+t.Name()+" "):
			t.Fatalf("the simulation has not run the test:\n%s", out)
		default:
			t.Log(out)
		}
	}
}
