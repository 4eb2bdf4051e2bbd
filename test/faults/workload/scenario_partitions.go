package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var partitionScenarios = []Scenario{
	{Name: "partitions", Workload: history.RecipeScenarios, Proves: []string{"V1", "V2", "V3", "V4", "V5", "V6", "V7", "V8"}, run: rebalance},
	{Name: "partition-calls", Workload: history.RecipeScenarios, Proves: []string{"V9", "V10"}, run: callForEach},
	{Name: "small-groups", Workload: history.RecipeScenarios, Proves: []string{"V1", "V3"}, run: smallGroups},
}

func rebalance(t *trial) {
	ctx, group := t.ctx, t.sdk.Group("g")
	a, b, c := t.session("a"), t.session("b"), t.session("c")
	// shares has the partitions and the quota of each member.
	shares := func() string {
		all := map[string]string{}
		for _, m := range must(group.Info(ctx)).Members {
			all[m.Card.Identity] = fmt.Sprintf("%d/%d", len(m.Partitions)+len(m.Surplus), m.Quota)
		}
		return strings.TrimPrefix(fmt.Sprint(all), "map")
	}
	await := func(guarantee, want string) {
		t.eventually(guarantee, "the shares "+want, func() bool { return shares() == want })
	}
	// No function returns before yield is called.
	busy, yield := context.WithCancel(ctx)
	defer yield()
	var first atomic.Pointer[conclave.Partitions]
	join := func(s *conclave.Session, of, weight int) func() (any, error) {
		return async(t, func(ctx context.Context) (any, error) {
			return nil, s.Partitions("g", of, conclave.Weight(weight)).Do(ctx, func(ctx context.Context, mine conclave.Partitions) error {
				first.CompareAndSwap(nil, &mine)
				<-ctx.Done()
				<-busy.Done()
				return ctx.Err()
			})
		})
	}
	join(a, 10, 3)
	t.until(func() bool { return first.Load() != nil })
	t.Rejected("V8", "another partition count", errOf(join(c, 11, 1)()), conclave.ErrPartitionsDiffer)
	removed := join(b, 10, 7)
	t.eventually("V1", "the quotas 3 and 7", func() bool { return strings.HasSuffix(shares(), "/7]") })
	t.sleep(time.Second)
	t.Equal("V7", "the shares while the first function runs", shares(), "[a:10/3 b:0/7]")
	t.Accepted("V2", "the guard of a partition that is not yielded", t.tryGuard((*first.Load())[9].Guard()))
	yield()
	await("V4", "[a:3/3 b:7/7]")
	for _, m := range must(group.Info(ctx)).Members {
		now := m.Partitions[t.rand.IntN(len(m.Partitions))]
		if before := (*first.Load())[now.Number]; m.Lease == a.ID() {
			t.Equal("V3", "the token of a partition that stayed", now.Token, before.Token)
		} else {
			t.Require("V5", now.Token > before.Token, "the token %d follows %d", now.Token, before.Token)
			t.Rejected("V5", "the former owner's guard", t.tryGuard(before.Guard()), conclave.ErrGuardFailed)
		}
	}
	join(c, 10, 5)
	await("V1", "[a:2/2 b:5/5 c:3/3]")
	t.OK(group.Break(ctx, b.ID(), "maintenance", "operator"))
	t.Rejected("V6", "the work of a removed member", errOf(removed()), conclave.ErrLost)
	await("V4", "[a:4/4 c:6/6]")
	t.Equal(manual, "the listed groups", len(collect(t.sdk.Groups(ctx, ""))), 1)
}

func callForEach(t *trial) {
	a, b := t.session("a"), t.session("b")
	var (
		mu      sync.Mutex // protects the fields below
		calls   [4]string  // the members that have run each partition, in their order
		running [4]int
		owners  [4]string
		overlap bool
	)
	locked := func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
	await := func(guarantee, what string, state *[4]string, want string) {
		t.eventually(guarantee, what+" "+want, func() (ok bool) {
			locked(func() { ok = fmt.Sprint(*state) == want })
			return ok
		})
	}
	async(t, func(ctx context.Context) (any, error) {
		for change, err := range t.sdk.Partitions("g", 4).Observe(ctx) {
			if err != nil {
				return nil, err
			}
			locked(func() { owners[change.Partition] = cmp.Or(change.Owner, &conclave.PartitionOwner{Value: "-"}).Value })
		}
		return nil, nil
	})
	slow, resume := context.WithCancel(t.ctx)
	defer resume()
	join := func(s *conclave.Session, name string) {
		async(t, func(ctx context.Context) (any, error) {
			return nil, s.Partitions("g", 4, conclave.MemberValue(name)).DoEach(ctx, func(ctx context.Context, p conclave.Partition) error {
				locked(func() {
					calls[p.Number], overlap = calls[p.Number]+name, overlap || running[p.Number] > 0
					running[p.Number]++
				})
				if <-ctx.Done(); p.Number == 3 {
					<-slow.Done()
				}
				locked(func() { running[p.Number]-- })
				return nil
			})
		})
	}
	await("V10", "the owners", &owners, "[- - - -]")
	join(a, "a")
	await("V10", "the owners", &owners, "[a a a a]")
	join(b, "b")
	t.eventually("V9", "a call of the second member", func() (ok bool) {
		locked(func() { ok = calls[2] == "ab" })
		return ok
	})
	t.sleep(time.Second)
	var twice bool
	locked(func() { twice = overlap })
	t.Require("V9", !twice, "two calls ran for one partition")
	await("V10", "the owners", &owners, "[a a b a]")
	resume()
	await("V9", "the calls", &calls, "[a a ab ab]")
	await("V10", "the owners", &owners, "[a a b b]")
}

// smallGroups has three members join many groups of one partition, one after the other.
func smallGroups(t *trial) {
	const groups = 40      // a member gets none once in three million runs
	var owners [groups]int // by the order in which they joined
	for n, identity := range []string{"a", "b", "c"} {
		s := t.session(identity)
		for i := range groups {
			async(t, func(ctx context.Context) (any, error) {
				return nil, s.Partitions(fmt.Sprint("g", i), 1).DoEach(ctx, func(ctx context.Context, _ conclave.Partition) error {
					<-ctx.Done()
					return nil
				})
			})
		}
		t.until(func() bool {
			all := collect(t.sdk.Groups(t.ctx, ""))
			return len(all) == groups && !slices.ContainsFunc(all, func(g *conclave.GroupInfo) bool { return g.Size <= n })
		})
		t.eventually("V1", "some partitions for each member", func() bool {
			has := map[conclave.LeaseID]bool{}
			for i := range groups {
				for place, m := range must(t.sdk.Group(fmt.Sprint("g", i)).Info(t.ctx)).Members {
					if len(m.Partitions) > 0 {
						t.Require("V3", place >= owners[i], "a join moved a partition back to an earlier member")
						owners[i], has[m.Lease] = place, true
					}
				}
			}
			return len(has) == n+1
		})
	}
}
