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
		pool  instancePool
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
		pool.apply(update)
		list.apply(update)

		if ids := each(list, func(i *Instance) string { return i.ID }); !slices.Equal(ids, slices.Sorted(maps.Keys(model))) {
			t.Fatalf("the list has %v, want %v", ids, model)
		}
		wantWeights, wantConditions := map[string]int{}, map[string]condition{}
		for _, i := range list {
			if want := model[i.ID]; i.Weight != want.Weight || i.Status != want.Status {
				t.Fatalf("the list has %+v, want %+v", i, want)
			}
			wantConditions[i.Address] = max(wantConditions[i.Address], conditionOf(i))
			if isUsable(i) {
				wantWeights[i.ID] = i.Weight
			}
		}
		gotWeights := map[string]int{}
		for status, w := range map[InstanceStatus]weights{InstanceServing: pool.serving, InstanceWarning: pool.warning} {
			for sum := range w.total() {
				if i := pool.all[w.find(sum)]; i.Status == status {
					gotWeights[i.ID]++
				}
			}
		}
		if !maps.Equal(gotWeights, wantWeights) {
			t.Fatalf("the weights are %v, want %v", gotWeights, wantWeights)
		}
		for n := range 8 {
			want, wantListed := wantConditions[strconv.Itoa(n)]
			if got, listed := pool.conditionAt(strconv.Itoa(n)); got != want || listed != wantListed {
				t.Fatalf("address %d has condition %d, %t; want %d, %t", n, got, listed, want, wantListed)
			}
		}
	}
}

func TestChoiceExaminesOneInstance(t *testing.T) {
	for _, size := range []int{100, 1000} {
		var b Balancer
		for n := range size {
			i := Instance{ID: strconv.Itoa(n), Weight: 1, Status: InstanceServing}
			b.instances.apply(InstancesUpdate{Changes: []InstanceChange{{Instance: i}}})
		}
		examined := 0
		if _, err := b.choose(func(*Instance) bool { examined++; return true }); err != nil || examined != 1 {
			t.Errorf("%d of %d instances were examined: %v", examined, size, err)
		}
		if i, err := b.choose(func(i *Instance) bool { return i.ID == "7" }); err != nil || i.ID != "7" {
			t.Errorf("the only eligible instance was not chosen: %+v, %v", i, err)
		}
	}
}
