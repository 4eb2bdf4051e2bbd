//go:build linux && amd64

// Package world is the kernel of a simulation: processes, clocks, a network and disks. Code that runs in
// it uses the standard library as usual. The program must be built by package overlay.
//
// One goroutine runs at a time, until it blocks or locks a mutex. This package uses no mutex, so its
// operations are atomic except where they wait. Computation takes no time. All randomness comes from the
// seed, including that of math/rand and crypto/rand.
package world

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"syscall"
	"time"
)

// Config configures a simulation.
type Config struct {
	// Seed decides every random choice.
	Seed uint64
	// StopAt, if positive, is when to print the stacks of all live goroutines, call Stopped and exit.
	// Until then, it has no effect on the run.
	StopAt time.Duration
	// Stopped may be nil. It must not block.
	Stopped func()
}

// preemptEvery is the mean number of Mutex.Lock calls between two forced goroutine switches.
const preemptEvery = 16

// never is later than all times.
const never = time.Duration(math.MaxInt64)

// World is a running simulation.
type World struct {
	processes []*Process // by ID; the first runs main
	network
	fileSystem
}

// Run runs main as the first process of a simulation, and then exits with its result.
func Run(cfg Config, main func(*World) int) {
	if !Available() {
		panic("world: this program was built without test/sim/overlay")
	}
	w := &World{fileSystem: newFileSystem()}
	w.processes = []*Process{{host: w.NewHost()}}
	install(hooks{w.dial, w.listen, w.systemCall, w.exit, w.locking})
	idle := func() {
		if cfg.StopAt <= 0 || Now() < cfg.StopAt {
			return
		}
		for _, p := range w.processes[1:] {
			if !p.ended {
				fmt.Fprintf(os.Stderr, "process %d is %s\n", p.id, p.name)
			}
		}
		sched.PrintStacks()
		if cfg.Stopped != nil {
			cfg.Stopped()
		}
		syscall.Exit(0)
	}
	sched.Run(cfg.Seed, preemptEvery, idle, func() { syscall.Exit(main(w)) })
}

// Now returns the true time since the simulation began. The clocks of the first process show true time.
func Now() time.Duration { return time.Duration(sched.Now()) }

// Trace summarizes all goroutine switches and all network traffic so far. Equal runs have equal traces.
func (w *World) Trace() string {
	steps, hash := sched.Trace()
	return fmt.Sprintf("%d/%016x/%08x", steps, hash, w.checksum)
}

// around draws an exponentially distributed duration.
func around(mean time.Duration) time.Duration {
	return time.Duration(rand.ExpFloat64() * float64(mean))
}
