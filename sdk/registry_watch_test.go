package conclave

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// rollingUpdates sends a list of instances, and then changes one in each millisecond.
func rollingUpdates(t testing.TB, instances, changes int) <-chan InstancesUpdate {
	change := func(i, weight int) InstanceChange {
		id := fmt.Sprintf("%06d", i)
		return InstanceChange{Instance: Instance{Service: "web", ID: id, Address: "host-" + id, Weight: weight, Metadata: map[string]string{"version": id}}}
	}
	updates := make(chan InstancesUpdate)
	go func() {
		defer close(updates)
		all := InstancesUpdate{Snapshot: true}
		for i := range instances {
			all.Changes = append(all.Changes, change(i, 0))
		}
		updates <- all
		for i := 1; i <= changes && pause.For(t.Context(), time.Millisecond); i++ {
			updates <- InstancesUpdate{Revision: Revision(i), Changes: []InstanceChange{change(i%instances, i)}}
		}
	}()
	return updates
}

// A large list is not copied for each change, but every change arrives, in order and with its list.
func TestLargeListsShareUpdates(t *testing.T) {
	const changes = 500
	for instances, most := range map[int]int{100: changes, 10_000: changes/50 + 1} {
		synctest.Test(t, func(t *testing.T) {
			seen, copies := 0, 0
			yieldLists(rollingUpdates(t, instances, changes), func(update InstancesUpdate) bool {
				if !update.Snapshot {
					copies++
					for _, change := range update.Changes {
						if seen++; change.Instance.Weight != seen {
							t.Errorf("change %d is %+v", seen, change)
						}
					}
				}
				if int(update.Revision) != seen || len(update.Instances) != instances || update.Instances[seen%instances].Weight != seen {
					t.Errorf("after %d changes, the update has revision %d and %d instances", seen, update.Revision, len(update.Instances))
				}
				clear(update.Instances) // the receiver may modify it
				return true
			})
			if seen != changes || copies > most || instances < largeList && copies != changes {
				t.Errorf("%d instances: %d changes in %d updates", instances, seen, copies)
			}
		})
	}
}
