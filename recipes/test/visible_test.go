package test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/mutex"
	"github.com/conclavehq/conclave/recipes/registry"
)

func listMutexes(tx core.Tx, q *queryv1.ListMutexes) (*queryv1.ListMutexesResult, *logv1.Refusal) {
	return mutex.ListMutexes(tx, q)
}

func listInstances(tx core.Tx, q *queryv1.ListInstances) (*queryv1.ListInstancesResult, *logv1.Refusal) {
	return registry.ListInstances(tx, q)
}

// The pages of a list have all names that are visible, in order, and no others.
func TestVisibleNames(t *testing.T) {
	s := &meterState{model: model.New()}
	measure(t, s, lease.GrantLease, &logv1.GrantLease{LeaseId: 1, TtlMs: 10_000})
	var names []string
	for _, a := range "abc" {
		for _, b := range []string{"", "\x01", "a", "b", "\x7f"} {
			name := string(a) + b
			names = append(names, name)
			measure(t, s, mutex.AcquireMutex, &logv1.AcquireMutex{Name: name, LeaseId: 1})
			for _, id := range []string{"1", "2"} {
				measure(t, s, registry.RegisterInstance, &logv1.RegisterInstance{Instance: &logv1.Instance{Service: name, Id: id, LeaseId: 1}})
			}
		}
	}
	random := rand.New(rand.NewPCG(5, 6))
	for range 2000 {
		// Bounds are names, and what is right behind one.
		var bounds []string
		for range 2 * random.IntN(4) {
			bounds = append(bounds, names[random.IntN(len(names))]+[]string{"", "\x00"}[random.IntN(2)])
		}
		slices.Sort(bounds)
		bounds = slices.Compact(bounds)
		visible := &queryv1.Visible{}
		for i := 0; i+1 < len(bounds); i += 2 {
			visible.Names = append(visible.Names, &logv1.KeyRange{Key: []byte(bounds[i]), RangeEnd: []byte(bounds[i+1])})
		}
		if len(bounds)%2 == 1 {
			visible.Names = append(visible.Names, &logv1.KeyRange{Key: []byte(bounds[len(bounds)-1]), RangeEnd: []byte{0}})
		}
		var want, mutexes, instances []string
		for _, name := range names {
			behind := 0 // as many bounds are not after the name
			for _, bound := range bounds {
				if bound <= name {
					behind++
				}
			}
			if behind%2 == 1 {
				want = append(want, name)
			}
		}
		limit := int32(1 + random.IntN(4))
		for page := (&queryv1.ListMutexesResult{More: true}); page.GetMore(); {
			q := &queryv1.ListMutexes{Limit: limit, Visible: visible}
			if len(mutexes) > 0 {
				q.After = mutexes[len(mutexes)-1]
			}
			page, _ = measure(t, s, listMutexes, q)
			for _, m := range page.GetMutexes() {
				mutexes = append(mutexes, m.GetName())
			}
		}
		last := &logv1.Instance{}
		for page := (&queryv1.ListInstancesResult{More: true}); page.GetMore(); {
			page, _ = measure(t, s, listInstances, &queryv1.ListInstances{Limit: limit, Visible: visible, AfterService: last.GetService(), AfterId: last.GetId()})
			for _, i := range page.GetInstances() {
				last = i
				if i.GetId() == "2" {
					instances = append(instances, i.GetService())
				}
			}
		}
		if !slices.Equal(mutexes, want) || !slices.Equal(instances, want) {
			t.Fatalf("%v: mutexes %q, services %q, want %q", visible, mutexes, instances, want)
		}
	}
}

// A user who may see little costs little, whatever else there is.
func TestCostOfVisibleNames(t *testing.T) {
	s := &meterState{model: model.New()}
	measure(t, s, lease.GrantLease, &logv1.GrantLease{LeaseId: 1, TtlMs: 10_000})
	for i := range 5000 {
		measure(t, s, mutex.AcquireMutex, &logv1.AcquireMutex{Name: fmt.Sprintf("m%04d", i), LeaseId: 1})
	}
	visible := &queryv1.Visible{Names: []*logv1.KeyRange{{Key: []byte("m2000"), RangeEnd: []byte("m2001")}, {Key: []byte("m4000"), RangeEnd: []byte("m4003")}}}
	page, spent := measure(t, s, listMutexes, &queryv1.ListMutexes{Visible: visible})
	if len(page.GetMutexes()) != 4 || page.GetMore() || spent.Visits > 6 {
		t.Errorf("%d mutexes for %+v", len(page.GetMutexes()), spent)
	}
}
