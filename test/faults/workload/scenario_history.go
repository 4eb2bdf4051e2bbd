package workload

import (
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// historyRules ends holds, and requires one record for each with its cause, unless the history has a gap.
func historyRules(t *trial) {
	ctx, s := t.ctx, t.session("recorded")
	type end struct {
		token conclave.Token
		cause string
	}
	var ends []end
	t.sleep(time.Second)
	first := must(t.sdk.History(ctx, conclave.HistoryQuery{Name: "m"})).Period.Until
	for range 1 + t.rand.IntN(4) {
		hold := must(s.Mutex("m").Lock(ctx))
		t.sleep(t.between(0, 2*time.Second))
		if t.rand.IntN(2) == 0 {
			t.OK(hold.Unlock(ctx))
			ends = append(ends, end{hold.Token(), "released"})
			continue
		}
		t.OK(errOf(t.sdk.Mutex("m").Break(ctx, "it hangs", "operator")))
		<-hold.Context().Done()
		_ = hold.Unlock(ctx) // it reports the loss
		ends = append(ends, end{hold.Token(), "broken"})
	}
	t.sleep(t.between(0, 5*time.Second))
	past := must(t.sdk.History(ctx, conclave.HistoryQuery{Name: "m"}))
	var recorded []end
	for _, r := range slices.Backward(past.Records) {
		recorded = append(recorded, end{r.Token, r.Cause})
		t.Require("R15", slices.Contains(ends, end{r.Token, r.Cause}), "the history has %+v, and the holds were %v", r, ends)
	}
	t.Require("R15", len(slices.Compact(slices.Clone(recorded))) == len(recorded), "the history has a hold twice: %v", recorded)
	if len(past.Gaps)+len(past.Summarized) == 0 && !past.Period.Since.IsZero() && past.Period.Since.Before(first) {
		t.Equal("R15", "the holds in a history without gaps", recorded, ends)
	}
}
