//go:build linux && amd64

// Command simulator does one run of the fault harness in a simulated world, in its working directory.
// Package sim builds and starts it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/conclavehq/conclave/test/faults/run"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim/backend"
	"github.com/conclavehq/conclave/test/sim/world"
)

// overtime exceeds the timeouts that can prolong a run beyond its duration.
const overtime = 20 * time.Minute

func main() {
	if !world.Available() || len(os.Args) != 3 {
		check(errors.New("start it with: go run ./test/faults sim"))
	}
	var s spec.Spec
	stopAt, err := strconv.ParseInt(os.Args[2], 10, 64)
	check(errors.Join(err, spec.Decode([]byte(os.Args[1]), &s)))
	var b *backend.Backend
	cfg := world.Config{Seed: s.Seed, StopAt: time.Duration(stopAt), Stopped: func() { check(b.Export()) }}
	world.Run(cfg, func(w *world.World) int {
		b = backend.New(w, *s.Sim)
		time.AfterFunc(s.Duration+s.Sim.Idle+overtime, func() {
			check(fmt.Errorf("the harness hangs; replay the run with --stacks-at %v", s.Duration+s.Sim.Idle+overtime/2))
		})
		result, err := run.Perform(context.Background(), s, run.Options{
			Backend: b, Machines: b, Out: world.WorkDir, Work: world.WorkDir + "/nodes", Log: os.Stderr,
		})
		check(err)
		result.Trace = w.Trace()
		check(result.Write(run.ResultFile))
		os.Exit(0) // unlike a return, it writes the counters of a build for coverage
		return 0
	})
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "simulator:", err)
		os.Exit(2)
	}
}
