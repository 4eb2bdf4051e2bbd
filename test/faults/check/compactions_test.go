package check

import (
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// Auto-compaction explains a compacted revision only if that is older than the retention.
func TestAutoCompaction(t *testing.T) {
	records := recorded(t, "registers")
	write := records[slices.IndexFunc(records, func(r history.Record) bool { return acknowledged(&r) && r.Call > 100*time.Millisecond })]
	at := write.Call + 100*time.Millisecond
	read := history.Record{Kind: history.Txn, Namespace: "default", Outcome: history.Refused, Reason: Compacted,
		At: 1, Revision: write.Revision, Call: at, Return: at}
	for retention, want := range map[time.Duration]bool{0: false, 50 * time.Millisecond: true, 101 * time.Millisecond: false} {
		report := Run(append(slices.Clone(records), read, history.Record{Kind: history.AutoCompaction, TTL: retention}), Options{})
		if report.OK() != want {
			t.Errorf("retention %v: passed = %v, want %v: %q", retention, report.OK(), want, failures(report))
		}
	}
	records = append(records, read, history.Record{Kind: history.AutoCompaction, TTL: time.Hour})
	// It takes two clocks to move the cluster time, and a restart to make a node believe it.
	steps := []history.Record{
		{Kind: history.FaultBegun, Key: "clocks"},
		{Kind: history.ClockMoved, Node: "n1", TTL: 2 * time.Hour, Token: 3},
		{Kind: history.ClockMoved, Node: "n2", TTL: 2 * time.Hour, Token: 3},
		{Kind: history.FaultBegun, Key: "kill"},
	}
	for i, step := range steps {
		step.Call, step.Return = at, at
		records = append(records, step)
		if report := Run(slices.Clone(records), Options{}); report.OK() != (i == len(steps)-1) {
			t.Errorf("after step %d: passed = %v: %q", i, report.OK(), failures(report))
		}
	}
}
