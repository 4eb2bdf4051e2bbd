package locator

import (
	"testing"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Nodes are polled one by one, so the former leader is often heard before the new one.
func TestLeaderStaysKnownAcrossTransfer(t *testing.T) {
	const shard = 2
	l, last := &Locator{claims: make(map[uint64]*claim)}, map[string]*peerv1.StatusResponse{}
	hear := func(node, leader string, term uint64, want string) {
		t.Helper()
		status := &peerv1.StatusResponse{Shards: []*peerv1.ShardStatus{{ShardId: shard, Term: term, IsLeader: leader == node}}}
		l.record(node, last[node], status, map[uint64]string{shard: leader})
		last[node] = status
		if got := l.claims[shard].node; got != want {
			t.Errorf("after %s reported the leader %q in term %d, it is %q, want %q", node, leader, term, got, want)
		}
	}
	hear("a", "a", 1, "a")
	hear("a", "b", 2, "b")
	hear("c", "a", 1, "b")
	hear("b", "b", 2, "b")
	hear("b", "", 2, "")
	hear("c", "b", 2, "")
}
