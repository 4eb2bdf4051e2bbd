package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/planted"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// draw is a run with which to detect a mutant.
type draw struct {
	spec.Spec
	// ends is the CPU time of a hunt up to the end of this run.
	ends time.Duration
}

// passedDraws returns the draws that ended within the hunt's budget and passed. A failure of any other says
// nothing about a mutant.
func (h *hunt) passedDraws() (draws []draw) {
	var used time.Duration
	for _, seed := range slices.Sorted(maps.Keys(h.costs)) {
		failed := slices.ContainsFunc(h.done.Failed, func(f report.Failure) bool { return f.Seed == seed })
		if used += h.costs[seed]; used <= h.budget && !failed {
			draws = append(draws, draw{spec.Draw(seed, h.duration), used})
		}
	}
	return draws
}

// likeliestFirst sorts draws by what they have in common with a mutant. The runs are independent, so their
// order only saves time, and does not decide whether one of them fails.
func likeliestFirst(draws []draw, plant planted.Plant) []draw {
	concerned := searchFor(plant).Workloads()
	score := func(d draw) (n int) {
		for _, fits := range []bool{
			(!plant.Moves || d.Moves > 0) && (!plant.Permissions || d.Profile == spec.Production),
			slices.ContainsFunc(concerned, func(w history.Workload) bool { return slices.Contains(d.Workloads, w.String()) }),
			plant.Fault != "F01" && strings.Contains(d.Fault, plant.Fault), // a mutant that needs no fault names F01
		} {
			if n *= 2; fits {
				n++
			}
		}
		return n
	}
	slices.SortStableFunc(draws, func(a, b draw) int { return cmp.Compare(score(b), score(a)) })
	return draws
}

// directedDraws returns runs of the workloads that a mutant concerns, under its fault.
func directedDraws(plant planted.Plant, first uint64) (draws []draw) {
	const runs = 9
	for seed := first; seed < first+runs; seed++ {
		s := spec.Draw(seed, 20*time.Second)
		s.Sim.Idle, s.Sim.AfterIdle = 0, nil
		s.Fault, s.Profile, s.Delay, s.Nodes, s.Moves = plant.Fault, spec.Open, plant.Delay, 3, 0
		if s.Workloads, s.Rate = spec.Names(searchFor(plant).Workloads()), []float64{1, 0.1, 0.3}[seed%3]; s.Workloads == nil {
			s.Rate /= 10
		}
		s.Flags, s.Every, s.Hold = nil, 0, 0 // the fault has its own
		if plant.Moves {
			s.Nodes, s.Moves = 5, 1
		}
		if plant.Permissions {
			s.Profile = spec.Production
		}
		if s.Check() != nil {
			s.Fault = "F01" // its own cannot be simulated
		}
		draws = append(draws, draw{Spec: s})
	}
	return draws
}
