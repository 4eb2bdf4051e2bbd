package workload

import (
	"context"

	"github.com/conclavehq/conclave/benchmarks/system"
)

// elections: each candidate leads for a moment, and stands again.
func elections() []Workload {
	const candidates = 16
	return []Workload{{
		Name: "election-16", Title: "Terms of one election, 16 candidates", Nodes: 1, Figures: []Figure{Rate},
		Run: func(ctx context.Context, b *Bench) error {
			return b.handOver(ctx, candidates, func(ctx context.Context, s system.Session) (system.Release, error) {
				return s.Campaign(ctx, "leader")
			})
		},
	}}
}
