package rpc

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// A node that the quorum needs is not aside, but may still lack the space to catch up.
func TestWarningNamesTheSpaceThatANeededNodeLacks(t *testing.T) {
	w := warnings{subjects: make(map[string][]string)}
	w.addMember(cluster.Member{Reachable: true, Status: &peerv1.StatusResponse{
		Shards: []*peerv1.ShardStatus{{Stale: true}}, Fitness: &peerv1.Fitness{LowDir: "/data", MissingBytes: 5 << 20},
	}}, "")
	if got := strings.Join(w.messages, "\n"); !strings.Contains(got, "free 6 MiB on the disk of /data") || strings.Contains(got, "stepped aside") {
		t.Errorf("the warnings are %q", got)
	}
}
