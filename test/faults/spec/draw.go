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
		Nodes:   oneOf(r, 3, 3, 3, 3, 4, 5),
		Rate:    oneOf(r, 0.01, 0.01, 0.02, 0.05),
		Delay:   oneOf(r, 0, 0, ms, 5*ms, 20*ms),
		Flags:   []string{"--snapshot-count", oneOf(r, "100", "500", "2000")},
		Sim: &Sim{
			Fsync:   oneOf(r, ms/10, ms, ms, 5*ms),
			Drift:   oneOf[int64](r, 0, 100, 500),
			Stutter: oneOf(r, 0, 0, ms, 10*ms),
		},
	}
	if s.Nodes > Replicas {
		s.Moves = r.IntN(2)
	}
	workloads := some(r, history.Workloads, 2+r.IntN(3))
	if slices.Contains(workloads, history.Watches) && !slices.Contains(workloads, history.Registers) {
		workloads = append(workloads, history.Registers) // its writes are the events
	}
	for _, w := range workloads {
		s.Workloads = append(s.Workloads, w.String())
	}
	var faults []string
	for _, f := range fault.Available(true) {
		if s.Moves == 0 || !slices.Contains(withoutPlacement, f.ID) {
			faults = append(faults, f.ID)
		}
	}
	s.Fault = strings.Join(some(r, faults, 2+r.IntN(4)), ",")
	return s
}

// withoutPlacement are the faults that replace or remove a member, and expect it to have every shard.
var withoutPlacement = []string{"F19", "F20", "F21", "F29", "F31", "F32"}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// some draws n items, and keeps their order.
func some[T any](r *rand.Rand, all []T, n int) (drawn []T) {
	for _, i := range slices.Sorted(slices.Values(r.Perm(len(all))[:n])) {
		drawn = append(drawn, all[i])
	}
	return drawn
}
