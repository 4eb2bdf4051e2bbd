package workload

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var partitionScenarios = []Scenario{
	{Name: "partitions", Workload: history.RecipeScenarios, Proves: []string{"V1", "V2", "V3", "V4", "V5", "V6", "V7", "V8"}, run: rebalance},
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
	join(a, 10, 1)
	t.until(func() bool { return first.Load() != nil })
	t.Rejected("V8", "another partition count", errOf(join(c, 11, 1)()), conclave.ErrPartitionsDiffer)
	removed := join(b, 10, 3)
	t.eventually("V1", "the quotas 3 and 7", func() bool { return strings.HasSuffix(shares(), "/7]") }) // 2.5 and 7.5 tie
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
	join(c, 10, 2)
	await("V1", "[a:2/2 b:5/5 c:3/3]")
	t.OK(group.Break(ctx, b.ID(), "maintenance", "operator"))
	t.Rejected("V6", "the work of a removed member", errOf(removed()), conclave.ErrLost)
	await("V4", "[a:3/3 c:7/7]")
	t.Equal(manual, "the listed groups", len(collect(t.sdk.Groups(ctx, ""))), 1)
}
