package conclave

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestInstancesFollowChanges(t *testing.T) {
	var (
		rng   = rand.New(rand.NewPCG(1, 2))
		list  instanceList
		model = map[string]Instance{}
	)
	for range 1000 {
		i := Instance{
			ID: strconv.Itoa(rng.IntN(20)), Address: strconv.Itoa(rng.IntN(8)), Weight: rng.IntN(4),
			Status: []InstanceStatus{InstanceServing, InstanceWarning, InstanceDown}[rng.IntN(3)],
		}
		update := InstancesUpdate{Snapshot: rng.IntN(100) == 0, Changes: []InstanceChange{{Instance: i, Removed: rng.IntN(3) == 0}}}
		if update.Snapshot {
			clear(model)
		}
		if model[i.ID] = i; update.Changes[0].Removed {
			delete(model, i.ID)
		}
		list.apply(update)

		if ids := each(list, func(i *Instance) string { return i.ID }); !slices.Equal(ids, slices.Sorted(maps.Keys(model))) {
			t.Fatalf("the list has %v, want %v", ids, model)
		}
		for _, i := range list {
			if want := model[i.ID]; i.Weight != want.Weight || i.Status != want.Status {
				t.Fatalf("the list has %+v, want %+v", i, want)
			}
		}
	}
}
