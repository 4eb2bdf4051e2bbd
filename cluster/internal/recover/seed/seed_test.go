package seed

import (
	"bytes"
	"context"
	"encoding/gob"
	"testing"

	"github.com/lni/dragonboat/v4/statemachine"
)

// Three replicas that were made of one state elect a leader, write, and go on after two
// restarts. A fourth that joins gets the state, too.
func TestSeededReplicasServe(t *testing.T) {
	const last = 1000
	var before bytes.Buffer
	old := &tally{}
	old.now.Index, old.now.Words = last-1, map[string]int{"old": 3}
	if err := gob.NewEncoder(&before).Encode(old.now); err != nil {
		t.Fatal(err)
	}

	nodes := []*node{newNode(t, "a", 1), newNode(t, "b", 2), newNode(t, "c", 3)}
	members := map[uint64]string{}
	for _, n := range nodes {
		members[n.replica] = n.id
	}
	introduce(nodes...)
	for _, n := range nodes {
		index, err := Grow(func() statemachine.IOnDiskStateMachine { return n.machine() }, bytes.NewReader(before.Bytes()),
			func(m statemachine.IOnDiskStateMachine) error {
				_, err := m.Update([]statemachine.Entry{{Index: last, Cmd: []byte("last")}})
				return err
			})
		if err != nil || index != last {
			t.Fatalf("the state ends at entry %d, want %d: %v", index, last, err)
		}
		if err := Plant(n.config, Replica{Shard: shard, ID: n.replica, Index: index, Term: 37, Members: members}); err != nil {
			t.Fatal(err)
		}
		n.start(nil, false)
	}
	for round := 1; round <= 3; round++ {
		for _, n := range nodes {
			n.has("old", 3)
			n.has("last", 1)
		}
		nodes[round-1].add("new", round)
		if _, term, _, err := nodes[0].host.GetLeaderID(shard); err != nil || term <= 37 {
			t.Errorf("the term is %d, want above 37: %v", term, err)
		}
		if round == 3 {
			break
		}
		for _, n := range nodes {
			n.stop()
		}
		for _, n := range nodes {
			n.start(nil, false)
		}
	}

	fourth := newNode(t, "d", 4)
	introduce(append(nodes, fourth)...)
	nodes[0].retry(func(ctx context.Context) error {
		return nodes[0].host.SyncRequestAddReplica(ctx, shard, 4, fourth.id, 0)
	})
	fourth.start(nil, true)
	for word, count := range map[string]int{"old": 3, "last": 1, "new": 3} {
		fourth.has(word, count)
	}
	if fourth.state.recovered == 0 {
		t.Error("the fourth replica joined without the state")
	}
	membership, err := fourth.host.SyncGetShardMembership(within(t), shard)
	if err != nil || len(membership.Nodes) != 4 {
		t.Errorf("members: %v, %v", membership, err)
	}
}
