package check

import (
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// Auto-compaction explains a compacted revision only if that is older than the retention.
func TestAutoCompaction(t *testing.T) {
	s := newSim(1, 250*time.Millisecond)
	s.registers(history.Registers, "default", 6, 8)
	s.run()
	s.watchers("default", 1)
	records := s.finish()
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
	for i, node := range []string{"n1", "n2"} { // only the second clock can move the cluster time
		records = append(records, history.Record{Kind: history.ClockMoved, Node: node, TTL: 2 * time.Hour, Token: 3, Call: at, Return: at})
		if report := Run(slices.Clone(records), Options{}); report.OK() != (i == 1) {
			t.Errorf("after %d clocks have jumped: passed = %v: %q", i+1, report.OK(), failures(report))
		}
	}
}
