package spec

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/history"
)

// Draw returns the simulated run of a seed. It has only some workloads and fault types, so that each of
// their combinations occurs many times within the run. Consecutive seeds deal them like cards, so that none is
// absent for long.
func Draw(seed uint64, duration time.Duration) Spec {
	const ms = time.Millisecond
	r := rand.New(rand.NewPCG(seed, 0x51a1))
	s := Spec{
		Seed: seed, Duration: duration,
		Profile: oneOf(r, Production, Open, Open),
		Nodes:   oneOf(r, 3, 3, 3, 3, 3, 4, 4, 5),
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
	if s.Nodes > Replicas {
		s.Moves = 1
	}
	var faults []string
	for _, f := range deal(fault.Available(true), 3, seed) {
		if faults = append(faults, f.ID); slices.Contains(withoutPlacement, f.ID) {
			s.Moves = 0
		}
	}
	faults = append(faults, some(r, everyday, 1+r.IntN(2))...)
	s.Fault = strings.Join(slices.Compact(slices.Sorted(slices.Values(faults))), ",")
	s.drawWorkloads(r)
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

// One in focusEvery seeds runs a single workload at a high rate, and one in idleEvery has an idle phase.
const focusEvery, idleEvery = 3, 50

// keyed are the workloads on keys. They get half of the runs at a high rate, because they show most bugs of replication.
var keyed = []history.Workload{history.Registers, history.Watches, history.Watches, history.Lists, history.Counters}

// focused get the other half.
var focused = []history.Workload{
	history.Mutexes, history.Guarded, history.Elections, history.Queues, history.Registry, history.Leases, history.Locks, history.Numbers,
	history.Rates, history.Partitions, history.Meetings, history.Breaks, history.Namespaces, history.Permissions,
}

// sensitive has the workloads without which a fault would show little.
var sensitive = map[string][]history.Workload{
	"F13": {history.Rates, history.Schedules, history.Timers},
	"F31": {history.Registers},
}

// drawWorkloads sets the workloads, and the rate or the idle phase that goes with them.
func (s *Spec) drawWorkloads(r *rand.Rand) {
	if turn := s.Seed / focusEvery; s.Seed%focusEvery == 0 && s.Seed%idleEvery != 0 {
		w := deal(focused, 1, turn/2)
		if turn%2 == 0 {
			w = deal(keyed, 1, turn/2)
		}
		if w[0] == history.Permissions {
			s.Profile = Production
		}
		s.Workloads, s.Rate = Names(w), oneOf(r, 0.2, 0.3, 0.5)
		return
	}
	dealt := slices.DeleteFunc(history.Available(true, false), func(w history.Workload) bool { return w == history.Workers })
	workloads := deal(dealt, 6, s.Seed-s.Seed/focusEvery)
	for id := range strings.SplitSeq(s.Fault, ",") {
		workloads = append(workloads, sensitive[id]...)
	}
	workloads = slices.Compact(slices.Sorted(slices.Values(workloads)))
	if s.Profile == Production && r.IntN(3) > 0 {
		workloads = append(workloads, history.Permissions)
	}
	if r.IntN(3) > 0 {
		workloads = append(workloads, history.Workers)
	}
	if s.Workloads = Names(workloads); s.Seed%idleEvery == 0 {
		s.Nodes, s.Moves, s.Sim.Stutter, s.Sim.Stalls = Replicas, 0, 0, 0 // they would multiply the cost of an hour
		s.Sim.Idle = oneOf(r, 70*time.Minute, 130*time.Minute)
		// The workloads on keys share some of them, so they stay together.
		others := slices.DeleteFunc(workloads, func(w history.Workload) bool { return slices.Contains(keyed, w) || w == history.Compactions })
		s.Sim.AfterIdle = Names(others[len(others)/2:])
	}
}

// Names returns the value of Spec.Workloads for some workloads and those that they depend on.
func Names(workloads []history.Workload) (names []string) {
	for _, w := range workloads {
		names = append(names, w.String())
	}
	if slices.Contains(workloads, history.Watches) && !slices.Contains(workloads, history.Registers) {
		names = append(names, history.Registers.String()) // its writes are the events
	}
	if slices.Contains(workloads, history.Watches) && !slices.Contains(workloads, history.Compactions) {
		names = append(names, history.Compactions.String())
	}
	return names
}

// withoutPlacement are the faults that replace or remove a member, and expect it to have every shard.
var withoutPlacement = []string{"F19", "F20", "F21", "F29", "F31", "F32", "F38"}

// everyday are the faults that clusters meet most often. Each run has one or two of them.
var everyday = []string{"F01", "F02", "F03", "F05", "F06", "F15", "F22", "F28"}

// deal returns the hand of a turn, which has n different cards. The deck is shuffled whenever it runs out.
func deal[T any](deck []T, n int, turn uint64) (hand []T) {
	hands := uint64((len(deck) + n - 1) / n)
	order := rand.New(rand.NewPCG(turn/hands, uint64(len(deck)))).Perm(len(deck))
	for i := range n {
		hand = append(hand, deck[order[(int(turn%hands)*n+i)%len(deck)]])
	}
	return hand
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// some draws n items, and keeps their order.
func some[T any](r *rand.Rand, all []T, n int) (drawn []T) {
	for _, i := range slices.Sorted(slices.Values(r.Perm(len(all))[:n])) {
		drawn = append(drawn, all[i])
	}
	return drawn
}
