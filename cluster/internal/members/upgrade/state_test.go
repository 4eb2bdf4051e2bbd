package upgrade

import (
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Promise U2: the slowest node decides when an upgrade is finalized.
func TestState(t *testing.T) {
	member := func(binary *peerv1.Binary) membership.Member {
		return membership.Member{Node: &logv1.Node{Name: "n", Format: entry.MinFormat, Starts: 2}, Reachable: true, Binary: binary}
	}
	upgraded := func(finalizeInMS *int64) membership.Member {
		return member(&peerv1.Binary{Format: entry.Format, Start: 2, FinalizeInMs: finalizeInMS})
	}
	aside := member(&peerv1.Binary{Format: entry.Format, Start: 3})
	aside.Status = &peerv1.StatusResponse{Version: "new", Fitness: &peerv1.Fitness{Condition: "low_disk"}}
	if version := stateOf(entry.MinFormat, []membership.Member{aside}).Nodes[0].Version; version != "new" {
		t.Errorf("a node that is aside has the version %q", version)
	}
	const never = time.Duration(-1)
	for name, c := range map[string]struct {
		other   membership.Member
		blocked string
		in      time.Duration
	}{
		"due":         {other: upgraded(new(int64(0))), in: time.Second},
		"later":       {other: upgraded(new(int64(5000))), in: 5 * time.Second},
		"disabled":    {other: upgraded(nil), in: never},
		"old":         {other: member(&peerv1.Binary{Format: entry.MinFormat, Start: 2}), blocked: "older version", in: never},
		"unreachable": {other: membership.Member{Node: &logv1.Node{Format: entry.Format}}, blocked: "unreachable", in: never},
		"aside":       {other: aside, blocked: "stepped aside", in: never},
		"restarted":   {other: member(&peerv1.Binary{Format: entry.Format, Start: 3}), blocked: "is starting", in: never},
	} {
		members := []membership.Member{upgraded(new(int64(1000))), c.other}
		s, in := stateOf(entry.MinFormat, members), never
		if s.FinalizeIn != nil {
			in = *s.FinalizeIn
		}
		if s.Finalized() || in != c.in || !strings.Contains(s.Blocked, c.blocked) || (s.Blocked == "") != (c.blocked == "") {
			t.Errorf("%s: %+v, due in %v", name, s, in)
		}
		if s := stateOf(entry.Format, members); !s.Finalized() || s.Blocked != "" || s.FinalizeIn != nil {
			t.Errorf("%s, after the finalization: %+v", name, s)
		}
	}
}
