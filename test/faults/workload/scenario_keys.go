package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var keyScenarios = []Scenario{
	{Name: "transaction", Workload: history.DataScenarios, Proves: []string{"K1", "K3", "K4", "K5", "K8"}, run: transactionRules},
	{Name: "cache", Workload: history.DataScenarios, Proves: []string{"K7"}, run: followedCache},
}

// keys returns all keys of a namespace, as "[a=1 b=2]".
func (t *trial) keys(c *conclave.Client, opts ...conclave.RangeOption) string {
	var all []string
	for _, kv := range must(c.Range(t.ctx, "", append(opts, conclave.WithPrefix())...)).KVs {
		all = append(all, kv.Key+"="+kv.String())
	}
	return fmt.Sprint(all)
}

func transactionRules(t *trial) {
	ctx, c := t.ctx, t.sdk
	first := must(c.Put(ctx, "a", "1"))
	nested := c.Txn().If(conclave.Value("a").Equal("1"), conclave.Version("b").Less(1)).Then(conclave.OpPut("c", "0"), conclave.OpGet("a"))
	result := must(c.Txn().If(conclave.Value("missing").NotEqual("x")).
		Else(conclave.OpPut("a", "2"), conclave.OpPut("b", "3"), conclave.OpTxn(nested)).Commit(ctx))
	t.Equal("K5", "the keys after nested compares", t.keys(c), "[a=2 b=3 c=0]")
	t.Equal("K5", "a read after a put of the same transaction", result.Results[2].Txn.Results[1].Range.KVs, "[2]")
	t.Equal("K3", "the revision of three puts", result.Revision, first+1)
	_, err := c.Txn().Then(conclave.OpDelete("a"), conclave.OpPut("d", "", conclave.WithLease(1))).Commit(ctx)
	t.Rejected("K5", "a put with an unknown lease", err, conclave.ErrLeaseNotFound)
	t.Equal("K5", "the keys by value after a failed transaction", t.keys(c, conclave.Sorted(conclave.SortByValue, true)), "[b=3 a=2 c=0]")
	result = must(c.Txn().If(conclave.Version("").Over(conclave.WithPrefix()).Greater(1)).
		Then(conclave.OpDelete("a")).Else(conclave.OpDelete("missing")).Commit(ctx))
	t.Equal("K3", "the revision of a transaction without a change", result.Revision, first+1)

	deleted := must(c.Delete(ctx, "a", conclave.WithPrevious()))
	t.Equal("K4", "the deleted values", deleted.Previous, "[2]")
	t.Equal("K4", "the version and create revision", []any{deleted.Previous[0].Version, deleted.Previous[0].Created}, []any{2, first})
	again := must(c.Put(ctx, "a", ""))
	kv := must(c.Get(ctx, "a"))
	t.Equal("K4", "those of a recreated key", []any{kv.Version, kv.Created}, []any{1, again})
	t.OK(c.Compact(ctx, first+1))
	t.Equal("K8", "the keys at the compacted revision", t.keys(c, conclave.AtRevision(first+1)), "[a=2 b=3 c=0]")
	t.Rejected("K8", "a read before it", errOf(c.Get(ctx, "a", conclave.AtRevision(first))), conclave.ErrCompacted)

	var updates []func() (string, error)
	for range 3 {
		updates = append(updates, async(t, func(ctx context.Context) (string, error) {
			return c.Update(ctx, "a", func(old string) (string, error) { return old + "x", nil })
		}))
	}
	for _, updated := range updates {
		must(updated())
	}
	t.Equal("K1", "the value after three concurrent updates", must(c.Get(ctx, "a")), "xxx")
}

// followedCache keeps a map with Follow. A compaction overtakes it while it still reads the initial keys.
func followedCache(t *trial) {
	ctx, want, cache := t.ctx, map[string]string{}, map[string]string{}
	batch := 0
	change := func() (last conclave.Revision) {
		if old := slices.Sorted(maps.Keys(want)); len(old) > 0 {
			must(t.sdk.Delete(ctx, old[0]))
			delete(want, old[0])
		}
		batch++
		for range 4 {
			if key := fmt.Sprint("k/", batch, "/", t.rand.IntN(3)); want[key] != "" && t.chance(2) {
				last = must(t.sdk.Delete(ctx, key)).Revision
				delete(want, key)
			} else {
				want[key] = t.load.value()
				last = must(t.sdk.Put(ctx, key, want[key]))
			}
		}
		return last
	}
	head, rounds := change(), 0
	for event, err := range t.dial().Follow(ctx, "k/") {
		switch t.OK(err); event.Type {
		case conclave.EventPut:
			cache[event.KV.Key] = event.KV.String()
		case conclave.EventDelete:
			delete(cache, event.KV.Key)
		case conclave.EventProgress:
			if event.Revision == head {
				t.Equal("K7", "the cache after it was loaded", cache, want)
			}
		}
		if event.Revision < head || !maps.Equal(cache, want) { // a missed change leaves the trial stuck
			continue
		}
		if t.Passed("K7"); rounds == 3 {
			return
		}
		if head, rounds = change(), rounds+1; rounds == 1 {
			t.OK(t.sdk.Compact(ctx, head))
		}
	}
}
