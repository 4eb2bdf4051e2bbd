//go:build linux && amd64

package simtest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/sim/overlay"
	"github.com/conclavehq/conclave/test/sim/world"
)

const (
	// seedVariable has the first seed of Run, and seedsVariable their number. Both default to 1.
	seedVariable, seedsVariable = "CONCLAVE_TEST_SEED", "CONCLAVE_TEST_SEEDS"
	// timeout limits the real time of one simulation.
	timeout = 10 * time.Minute
	// passed ends the output of a simulation whose test has run and passed.
	passed = "the simulation passed"
)

var (
	binary string
	build  = sync.OnceValue(func() error { return overlay.Go(context.Background(), nil, "test", "-c", "-vet=off", "-o", binary) })
)

// Main must be called by TestMain. It runs the tests, and removes the binary that they have built.
func Main(m *testing.M) {
	if !world.Available() {
		dir, err := os.MkdirTemp("", "conclave-simtest-")
		if err != nil {
			panic(err)
		}
		defer func() { _ = os.RemoveAll(dir) }()
		binary = filepath.Join(dir, "test")
	}
	m.Run()
}

// Run runs body as the first process of a simulation. A test can have only one body, which cannot start
// subtests.
func Run(t *testing.T, body func(*world.World)) {
	t.Helper()
	if !world.Available() {
		t.Parallel()
	}
	for i := range number(seedsVariable) {
		out, ok := Output(t, Seed()+i, body)
		if !ok {
			t.Fatalf("%s\nreplay it with %s=%d", out, seedVariable, Seed()+i)
		}
		if testing.Verbose() {
			t.Log(out)
		}
	}
}

// Seed returns the seed of the running simulation.
func Seed() uint64 { return number(seedVariable) }

func number(variable string) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(variable), "1"), 10, 64)
	if err != nil || n == 0 {
		panic(variable + " must be a positive integer")
	}
	return n
}

// Output is Run with a seed. It returns what the simulation has printed, and whether it has passed.
func Output(t *testing.T, seed uint64, body func(*world.World)) (out string, ok bool) {
	t.Helper()
	if world.Available() {
		simulate(t, body)
	}
	if err := build(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "-test.v", "-test.run=^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$")
	cmd.Args[0], cmd.Dir, cmd.Env = "test", t.TempDir(), []string{fmt.Sprint(seedVariable, "=", seed)}
	text, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s%v", text, err), false
	}
	return strings.CutSuffix(string(text), passed)
}

// simulate does not return.
func simulate(t *testing.T, body func(*world.World)) {
	world.Run(world.Config{Seed: Seed()}, func(w *world.World) int {
		var test sync.WaitGroup
		test.Go(func() { body(w) }) // t.Fatal ends this goroutine
		if test.Wait(); t.Failed() {
			return 1
		}
		fmt.Print(passed)
		return 0
	})
}
