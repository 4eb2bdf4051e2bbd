package statemachine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// diffAt compares the keys with those at a log clock, from which batch derives the wall clock.
func (r *replica) diffAt(clock int64) *queryv1.Answer {
	return r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_DiffKeys{DiffKeys: &queryv1.DiffKeys{TimeMs: 1_700_000_000_000 + clock}}})
}

func (r *replica) periods() int {
	prefix := fmt.Sprintf("%x", keys.Prefix(1, keys.RevisionTimes))
	return len(slices.DeleteFunc(r.dump(), func(record string) bool { return !strings.HasPrefix(record, prefix) }))
}

func TestTimeSelectsARevision(t *testing.T) {
	r := open(t, t.TempDir())
	var times []int64 // of the revisions from 2 on
	for i, clock := int64(0), int64(1000); i < 200; i++ {
		if clock += i%7 + i%50/49*900; i == 70 {
			r = r.reopen()
			r.update(claim(r.Applied()+1, 2, clock))
		}
		r.doAt(clock, put("k", fmt.Sprint(i)))
		times = append(times, clock)
	}
	before := func(clock int64) int64 {
		n, _ := slices.BinarySearch(times, clock)
		return int64(n) + 1
	}
	other := open(t, t.TempDir())
	other.recover(r.snapshot())
	last := times[len(times)-1]
	for clock := times[0] + 1; clock < last+200; clock++ {
		if got := other.diffAt(clock).GetDiffKeys().GetRevision(); got > before(clock) || got < before(clock-timeStepMS) {
			t.Fatalf("time %d selects revision %d, want %d to %d", clock, got, before(clock-timeStepMS), before(clock))
		}
	}
	same(t, "before the first write", logv1.Reason_REASON_COMPACTED, r.diffAt(999).GetRefusal().GetReason())
	steps := slices.CompactFunc(slices.Clone(times), func(a, b int64) bool { return a/timeStepMS == b/timeStepMS })
	same(t, "records", len(steps), r.periods())

	r.doAt(last+1, &logv1.Command{NamespaceId: 1, Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("a"), RangeEnd: []byte("z")}}})
	for _, revision := range []int64{100, 201} {
		r.must(&logv1.Command{NamespaceId: 1, Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: revision}}})
	}
	same(t, "just before a range delete", int64(201), r.diffAt(last+1).GetDiffKeys().GetRevision())
	same(t, "a compacted time", logv1.Reason_REASON_COMPACTED, r.diffAt(last).GetRefusal().GetReason())
	same(t, "records after a compaction", 1, r.periods())
}

// Auto-compaction must keep every revision that was current at its cutoff or later, also if no key changed then.
func TestRevisionBeforeATime(t *testing.T) {
	r := open(t, t.TempDir())
	head := func(clock int64) *queryv1.GetHeadResult {
		return r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{BeforeMs: 1_700_000_000_000 + clock}}}).GetGetHead()
	}
	enqueue := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q"}}}
	r.doAt(1000, put("k", "revision 2"))
	r.doAt(2000, put("k", "revision 3"))
	r.doAt(3000, enqueue)
	r.doAt(4000, put("k", "revision 5"))
	r.doAt(5000, enqueue)
	r = r.reopen()
	for clock, want := range map[int64]int64{1000: 0, 1001: 2, 2000: 2, 2001: 3, 2999: 3, 4000: 3, 4001: 5, 4999: 5} {
		same(t, fmt.Sprint("the revision before ", clock), want, head(clock).GetRevisionBefore())
	}
	r.doAt(6000, &logv1.Command{NamespaceId: 1, Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: 3}}})
	same(t, "the compacted revision", int64(3), head(4001).GetCompactedRevision())
	same(t, "after a compaction", int64(5), head(4001).GetRevisionBefore())
}

func TestTimesRecoverFromAWrongClock(t *testing.T) {
	r := open(t, t.TempDir())
	for _, clock := range []int64{1000, 9e9, 9e9 + 1000, 4000, 5000, 6000, 7000} {
		r.doAt(clock, put("k", "v"))
	}
	same(t, "revision", int64(6), r.diffAt(5500).GetDiffKeys().GetRevision())
}

// Promise U2.
func TestNoTimesBeforeTheirFormat(t *testing.T) {
	r := open(t, t.TempDir())
	old := batch(2, 1, 0)
	old.Cmd = entry.Append(nil, &logv1.Header{Epoch: 1, WallMs: 1_700_000_000_000, Format: timedFormat - 1}, put("k", "v"))
	r.update(claim(1, 1, 0), old)
	same(t, "value", "v", r.get("k"))
	same(t, "records", 0, r.periods())
	same(t, "reason", logv1.Reason_REASON_WRONG_STATE, r.diffAt(5).GetRefusal().GetReason())
}
