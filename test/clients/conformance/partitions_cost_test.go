package conformance

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// TestCostOfAMovedPartition compares the CPU time of a member and of an observer in a small group and a large one.
// Its cases run one at a time, because some clients start thousands of threads.
func TestCostOfAMovedPartition(t *testing.T) {
	testtier.Full(t)
	c := openCluster(t)
	for _, client := range clients {
		for role, cost := range map[string]func(r *rig, count, weight, rivals int) time.Duration{"member": costForMember, "observer": costForObserver} {
			t.Run(client.name+"/"+role, func(t *testing.T) {
				p := &player{cluster: c, client: client, start: client.driver(t)}
				measure := func(count, weight, rivals int) (took time.Duration) {
					if failure, report := p.play(t, role, func(r *rig) { took = cost(r, count, weight, rivals) }); failure != "" {
						t.Fatalf("%s\n%s", failure, report)
					}
					return took
				}
				small, large := measure(10, 6, 4), measure(4000, 1000, 1)
				if t.Logf("%v at 10 partitions, %v at 4,000", small, large); large > 3*small+time.Millisecond {
					t.Error("the cost grows with the group")
				}
			})
		}
	}
}

// moved is how many partitions the rival gets in both groups.
const moved = 4

func costForMember(r *rig, count, weight, rivals int) time.Duration {
	r.weigh(uint32(weight))
	each, _ := r.each(count, nil)
	return r.costOfMoves(count, rivals, func() {
		for range moved {
			each.event("ended")
		}
	}, func() { each.starts(moved) })
}

func costForObserver(r *rig, count, weight, rivals int) time.Duration {
	r.joinRival(count, weight)
	r.until("the first member to have all", func() bool { return r.ofRival() != "" })
	owners := r.start("owners", fields{"name": resource, "count": count})
	see := func(n int) {
		for range n {
			owners.event("owner")
		}
	}
	see(count)
	return r.costOfMoves(count, rivals, func() { see(moved) }, func() { see(moved) })
}

// costOfMoves returns the driver's median CPU time for a partition that moves to a rival or back.
func (r *rig) costOfMoves(count, weight int, away, back func()) time.Duration {
	var all []time.Duration
	for range 7 {
		leave := r.joinRival(count, weight)
		r.elapse(900 * time.Millisecond) // the group settles
		before := r.cpuTime()
		away()
		leave()
		back()
		all = append(all, (r.cpuTime()-before)/(2*moved))
	}
	slices.Sort(all)
	r.require(all[len(all)/2] > 0, "the moves were not measured")
	return all[len(all)/2]
}

func (r *rig) cpuTime() time.Duration {
	var used unix.Timespec
	r.must(unix.ClockGettime(int32(^r.driver.cmd.Process.Pid<<3|2), &used)) // clock_getcpuclockid
	return time.Duration(used.Nano())
}
