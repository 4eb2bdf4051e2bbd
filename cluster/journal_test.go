package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Promise R15: a node without its journal uses that of another, and names the gap if there is none.
func TestAnyNodeHasTheHistory(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{})
	token := blue.lock()
	blue.must(&logv1.Command{Body: &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: "m", Reason: "it hangs"}}})
	ask := func(complete bool) *queryv1.GetHistoryResult {
		answer, err := blue.Query(within(t), blue.Shard, api.ReadOptions{}, &queryv1.Query{NamespaceId: blue.ID, Body: &queryv1.Query_GetHistory{
			GetHistory: &queryv1.GetHistory{Names: []string{"m"}, Limit: 10, SinceMs: blue.Now().UnixMilli() - 600_000, Complete: complete},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return answer.GetGetHistory()
	}
	requireBreak := func(result *queryv1.GetHistoryResult) {
		t.Helper()
		if r := result.GetRecords(); len(r) != 1 || r[0].Token != token || r[0].Reason != "it hangs" || slices.ContainsFunc(result.Gaps, func(gap *logv1.Period) bool {
			return gap.ToMs >= r[0].AtMs
		}) {
			t.Fatalf("the history is %v", result)
		}
	}
	blue.stop()
	blue.start()
	blue.WaitReady()
	requireBreak(ask(false))

	blue.stop()
	if err := os.RemoveAll(filepath.Join(blue.Config.Dir, "journal")); err != nil {
		t.Fatal(err)
	}
	blue.start()
	blue.WaitReady()
	if own := ask(false); len(own.GetRecords()) > 0 || len(own.GetGaps()) != 1 {
		t.Fatalf("without its journal, the node has %v", own)
	}
	requireBreak(ask(true))
}
