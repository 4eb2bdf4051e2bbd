package statelimit

import (
	"slices"
	"testing"
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

func TestPressureFollowsTheState(t *testing.T) {
	var used int64
	m := New(Options{Name: "a", Limit: 1600, Used: func() int64 { return used }})
	for _, step := range []struct {
		used int64
		want pressure
	}{{1599, none}, {1600, full}, {1799, full}, {1800, critical}, {1700, critical}, {1699, full}, {1500, full}, {1499, none}, {1599, none}} {
		used = step.used
		if m.check(time.Now()); m.Pressure() != step.want || (m.worst(2) == nil) != (step.want == none) {
			t.Fatalf("with %d bytes: %v, want %v", used, m.Pressure(), step.want)
		}
	}
}

func TestReportsOfPeers(t *testing.T) {
	hosts := map[uint64][]string{2: {"b", "c"}, 4: {"b", "old"}, 6: {"old"}}
	m := New(Options{
		Name: "a", Used: func() int64 { return 1 << 50 },
		Hosts: func(node string, shard uint64) bool { return slices.Contains(hosts[shard], node) },
	})
	m.Hear("b", &peerv1.StatusResponse{MemoryPressure: full})
	m.Hear("c", &peerv1.StatusResponse{MemoryPressure: critical})
	m.Hear("old", &peerv1.StatusResponse{})
	if got := m.Alarms(); !slices.Equal(got, []string{"b", "c"}) || m.worst(2).node != "c" || m.worst(4).node != "b" || m.worst(6) != nil {
		t.Errorf("alarms %v, worst %+v, %+v and %+v", got, m.worst(2), m.worst(4), m.worst(6))
	}
	m.check(time.Now().Add(2 * reportLasts))
	if got := m.Alarms(); len(got) != 0 || m.worst(2) != nil {
		t.Errorf("without a limit and after the reports expired: %v", got)
	}
}
