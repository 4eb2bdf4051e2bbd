package admission

import (
	"strings"
	"testing"
)

// Promise S6.
func TestOnlyAnUnchangedScheduleIsAdmittedAtALimit(t *testing.T) {
	const put = `put_schedule{name:"x" schedule{cron:"c" job{queue:"q" body:"b"}} due_ms:1000 replace:true}`
	s := newApplying(t)
	s.must(0, put)
	admitted := func(reached limits, text string) bool {
		c := candidate{encoded: encode(t, "namespace_id:1 "+text)}
		return (&batch{gate: s.Gate, to: s}).blocking(&c, reached) == 0
	}
	for _, limit := range []limits{diskLimit, memoryLimit, criticalMemory, sizeQuota, writeQuota} {
		if !admitted(limit, strings.Replace(put, "1000", "2000", 1)) {
			t.Errorf("limit %b rejects the unchanged schedule", limit)
		}
		for _, part := range []string{`"x"`, `"c"`, `"q"`, `"b"`} {
			if admitted(limit, strings.Replace(put, part, `"other"`, 1)) {
				t.Errorf("limit %b admits a change of %s", limit, part)
			}
		}
	}
	disk, memory := s.size()
	s.must(diskLimit|memoryLimits, put)
	if diskAfter, memoryAfter := s.size(); diskAfter > disk || memoryAfter > memory {
		t.Errorf("the state has grown from %d and %d bytes to %d and %d", disk, memory, diskAfter, memoryAfter)
	}
}
