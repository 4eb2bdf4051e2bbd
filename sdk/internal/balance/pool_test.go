package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func all(*conclavev1.Instance) bool { return true }

func serving(n int, weight uint32) *conclavev1.InstanceChange {
	id := strconv.Itoa(n)
	return &conclavev1.InstanceChange{Instance: &conclavev1.Instance{Id: id, Address: id, Weight: weight, Status: conclavev1.InstanceStatus_INSTANCE_STATUS_SERVING}}
}

func poolOf(weights ...uint32) *Pool {
	p, list := NewPool(Filter{}, func() {}), &conclavev1.WatchInstancesResponse{Snapshot: true}
	for n, weight := range weights {
		list.Changes = append(list.Changes, serving(n, weight))
	}
	p.Apply(list, time.Now())
	return p
}

// play sends requests at a rate, and returns how many each instance has got. took returns a negative time for a
// request without a response.
func play(p *Pool, perSecond int, length time.Duration, took func(id string, at time.Duration) time.Duration) map[string]int {
	type response struct {
		address  string
		at, took time.Duration
	}
	var pending []response
	start, counts := time.Now(), map[string]int{}
	for at := time.Duration(0); at < length; at += time.Second / time.Duration(perSecond) {
		pending = slices.DeleteFunc(pending, func(r response) bool {
			if r.at <= at {
				p.Responded(r.address, r.took)
			}
			return r.at <= at
		})
		id := p.Choose(start.Add(at), all).GetId()
		p.Sent(id, start.Add(at))
		counts[id]++
		if d := took(id, at); d >= 0 {
			pending = append(pending, response{id, at + d, d})
		}
	}
	return counts
}

func TestWeightsHoldWhileAllRespond(t *testing.T) {
	weights := []uint32{1, 3, 6}
	for name, took := range map[string]func(string, time.Duration) time.Duration{
		"fast": func(string, time.Duration) time.Duration { return time.Millisecond },
		"slow": func(string, time.Duration) time.Duration { return 2 * time.Second },
		"varied": func(string, time.Duration) time.Duration {
			return time.Duration(rand.ExpFloat64() * float64(100*time.Millisecond))
		},
		"uneven": func(id string, _ time.Duration) time.Duration {
			return map[string]time.Duration{"2": 200 * time.Millisecond}[id] + time.Millisecond
		},
	} {
		counts := play(poolOf(weights...), 100, 200*time.Second, took)
		for n, weight := range weights {
			if share := float64(counts[strconv.Itoa(n)]) / 20_000; math.Abs(share-float64(weight)/10) > 0.025 {
				t.Errorf("%s: the weight %d of 10 has the share %.3f", name, weight, share)
			}
		}
	}
}

// The instance is paused for the default TTL, and its callers give up. It gets its share again afterwards.
func TestPausedInstance(t *testing.T) {
	held, later := 0, 0
	play(poolOf(1, 1, 1), 100, time.Minute, func(id string, at time.Duration) time.Duration {
		if id == "0" && at >= time.Second && at < 11*time.Second {
			held++
			return -1
		}
		if id == "0" && at >= 30*time.Second {
			later++
		}
		return 2 * time.Millisecond
	})
	if held > 10 || later < 800 {
		t.Errorf("it has got %d requests in the pause, and %d of the last 3,000", held, later)
	}
}

// Random changes, failures and choices leave no record behind, and report each address once.
func TestPoolStaysConsistent(t *testing.T) {
	rng, now, usable := rand.New(rand.NewPCG(1, 2)), time.Now(), map[string]bool{}
	p := NewPool(Filter{Zone: "0"}, func() {})
	p.OnUsable = func(address string, is bool) {
		if usable[address] == is {
			t.Fatalf("%s is reported twice as %t", address, is)
		}
		usable[address] = is
	}
	for revision := range int64(20_000) {
		now = now.Add(time.Second)
		change := serving(rng.IntN(6), rng.Uint32N(5))
		i := change.GetInstance()
		i.Address, i.Zone, i.ModRevision, change.Removed = strconv.Itoa(rng.IntN(4)), strconv.Itoa(rng.IntN(2)), revision, rng.IntN(3) > 0
		res := &conclavev1.WatchInstancesResponse{Snapshot: rng.IntN(50) == 0, Changes: []*conclavev1.InstanceChange{change}}
		if rng.IntN(3) > 0 {
			res.Expired = []*conclavev1.ExpiredInstance{{Id: i.GetId(), Address: i.GetAddress(), UsableFor: durationpb.New(20 * time.Second)}}
		}
		p.Apply(res, now)
		p.Failed(strconv.Itoa(rng.IntN(12)), now)
		chosen := p.Choose(now, func(i *conclavev1.Instance) bool { return i.GetId() != "0" })
		want := false
		for id, e := range p.entries {
			want = want || id != "0" && e.tier >= ranks
		}
		if e := p.entries[chosen.GetId()]; chosen == nil && want || chosen != nil && (!usable[chosen.GetAddress()] || p.HasListed() != e.until.IsZero()) {
			t.Fatalf("chose %v among %v", chosen, p.entries)
		}
	}
	p.Apply(&conclavev1.WatchInstancesResponse{Snapshot: true}, now.Add(20*time.Second)) // expired entries last until then
	if len(p.entries)+len(p.peers)+len(p.expiring)+p.listed > 0 || p.Choose(now, all) != nil {
		t.Errorf("an empty pool is %+v", p)
	}
}

func TestChoiceExaminesOneInstance(t *testing.T) {
	p, now := poolOf(slices.Repeat([]uint32{1}, 4000)...), time.Now()
	for n := range 3999 {
		p.Failed(strconv.Itoa(n), now)
	}
	examined := 0
	if i := p.Choose(now, func(*conclavev1.Instance) bool { examined++; return true }); examined != 1 || i.GetId() != "3999" {
		t.Errorf("%d instances were examined for %v", examined, i)
	}
	if i := p.Choose(now, func(i *conclavev1.Instance) bool { return i.GetId() == "7" }); i.GetId() != "7" {
		t.Errorf("the only eligible instance was not chosen: %v", i)
	}
}

func BenchmarkPool(b *testing.B) {
	for _, size := range []int{10, 4000} {
		p, now := poolOf(slices.Repeat([]uint32{3}, size)...), time.Now()
		b.Run(fmt.Sprint("choose/", size), func(b *testing.B) {
			for b.Loop() {
				p.Choose(now, all)
			}
		})
		b.Run(fmt.Sprint("change/", size), func(b *testing.B) {
			for revision := 1; b.Loop(); revision++ {
				change := serving(revision%size, 3)
				change.Instance.ModRevision = int64(revision)
				p.Apply(&conclavev1.WatchInstancesResponse{Changes: []*conclavev1.InstanceChange{change}}, now)
			}
		})
	}
}
