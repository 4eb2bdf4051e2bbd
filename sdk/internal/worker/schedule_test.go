package worker

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestClaimScheduleOrdersJobs(t *testing.T) {
	var (
		rng      = rand.New(rand.NewPCG(1, 2))
		schedule claimSchedule
		jobs     = make([]Job, 30)
		model    = map[*Job]time.Time{}
	)
	for range 1000 {
		if j := &jobs[rng.IntN(len(jobs))]; rng.IntN(2) == 0 {
			schedule.remove(j)
			delete(model, j)
		} else {
			model[j] = time.Unix(rng.Int64N(1000), 0)
			schedule.set(j, model[j])
		}
		j, due := schedule.first()
		if schedule.Len() != len(model) || (j == nil) != (len(model) == 0) ||
			j != nil && (!due.Equal(model[j]) || !due.Equal(slices.MinFunc(slices.Collect(maps.Values(model)), time.Time.Compare))) {
			t.Fatalf("the first of %d claims is due at %v; all: %v", schedule.Len(), due, slices.Collect(maps.Values(model)))
		}
	}
}
