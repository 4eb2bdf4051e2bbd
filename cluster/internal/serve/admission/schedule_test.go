package admission

import (
	"strings"
	"testing"
)

// Promise S6.
func TestOnlyAnUnchangedScheduleIsAdmittedAtALimit(t *testing.T) {
	const put = `put_schedule{name:"x" schedule{cron:"c" job{queue:"q" body:"b"}} due_ms:1000 replace:true}`
	s := newApplying(t)
	s.must(unlimited, put)
	admitted := func(reached levels, text string) bool {
		c := candidate{encoded: encode(t, "namespace_id:1 "+text)}
		_, rejected := (&batch{gate: s.Gate, to: s}).decide(&c, reached)
		return !rejected
	}
	for _, limit := range []levels{diskLimit, memoryFull, {writes: full}} {
		if !admitted(limit, strings.Replace(put, "1000", "2000", 1)) {
			t.Errorf("limit %v rejects the unchanged schedule", limit)
		}
		for _, part := range []string{`"x"`, `"c"`, `"q"`, `"b"`} {
			if admitted(limit, strings.Replace(put, part, `"other"`, 1)) {
				t.Errorf("limit %v admits a change of %s", limit, part)
			}
		}
	}
	disk, memory := s.size()
	s.must(exhausted, put)
	if diskAfter, memoryAfter := s.size(); diskAfter > disk || memoryAfter > memory {
		t.Errorf("the state has grown from %d and %d bytes to %d and %d", disk, memory, diskAfter, memoryAfter)
	}
}
