package spec

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/history"
)

// Draw returns the simulated run of a seed. It has only a few workloads and fault types, so that each of
// their combinations occurs many times within the run.
func Draw(seed uint64, duration time.Duration) Spec {
	const ms = time.Millisecond
	r := rand.New(rand.NewPCG(seed, 0x51a1))
	s := Spec{
		Seed: seed, Duration: duration,
		Profile: oneOf(r, Production, Open, Open),
		Nodes:   oneOf(r, 3, 3, 3, 3, 3, 3, 4, 5),
		Rate:    oneOf(r, 0.01, 0.01, 0.02, 0.05),
		Delay:   oneOf(r, 0, 0, ms, 5*ms, 20*ms, 40*ms),
		Flags:   []string{"--snapshot-count", oneOf(r, "100", "100", "500", "2000")},
		Sim: &Sim{
			Fsync:   oneOf(r, ms/10, ms, ms, 5*ms),
			Drift:   oneOf[int64](r, 0, 100, 500),
			Stutter: oneOf(r, 0, 0, ms, 10*ms),
			Stalls:  oneOf(r, 0, ms, 3*ms),

			ClientDrift:     9000,
			ReorderingDisks: r.IntN(4) == 0,
		},
	}
	if r.IntN(16) == 0 { // rarely, because it takes several times the CPU time
		s.Rate = 0.2
	}
	if s.Nodes > Replicas {
		s.Moves = r.IntN(2)
	}
	others := slices.DeleteFunc(history.Available(true, s.Profile == Production), func(w history.Workload) bool { return w == history.Workers })
	workloads := some(r, others, 2+r.IntN(3))
	if r.IntN(2) == 0 {
		workloads = append(workloads[r.IntN(2):], history.Workers)
	}
	s.Workloads = Names(workloads)
	var faults []string
	for _, f := range fault.Available(true) {
		if s.Moves == 0 || !slices.Contains(withoutPlacement, f.ID) {
			faults = append(faults, f.ID)
		}
	}
	s.Fault = strings.Join(some(r, faults, 2+r.IntN(4)), ",")
	if strings.Contains(s.Fault, "F22") || strings.Contains(s.Fault, "F33") {
		s.Flags = nil // they set the snapshot interval
	}
	if strings.Contains(s.Fault, "F34") { // a killed process keeps its memory, and this fault fills it
		s.Duration = min(s.Duration, time.Minute)
	}
	// Short intervals inject the next fault while clients and nodes still recover.
	s.Every, s.Hold = oneOf(r, 0, 0, 100*ms, 500*ms), oneOf(r, 0, 0, 0, 800*ms)
	return s
}

// Names returns the value of Spec.Workloads for some workloads and those that they depend on.
func Names(workloads []history.Workload) (names []string) {
	for _, w := range workloads {
		names = append(names, w.String())
	}
	if slices.Contains(workloads, history.Watches) && !slices.Contains(workloads, history.Registers) {
		names = append(names, history.Registers.String()) // its writes are the events
	}
	return names
}

// withoutPlacement are the faults that replace or remove a member, and expect it to have every shard.
var withoutPlacement = []string{"F19", "F20", "F21", "F29", "F31", "F32", "F38"}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// some draws n items, and keeps their order.
func some[T any](r *rand.Rand, all []T, n int) (drawn []T) {
	for _, i := range slices.Sorted(slices.Values(r.Perm(len(all))[:n])) {
		drawn = append(drawn, all[i])
	}
	return drawn
}
