package cluster_test

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// With one node of three down, no command that names another one costs the quorum.
func TestWrongMemberIsNamed(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	wantSentence(t, second(a.ReplaceMember(within(t), "b")), `"b" is running with its data`, "conclave member list")
	c.stop()
	for _, via := range []*node{a, b} {
		wantSentence(t, second(via.ReplaceMember(within(t), "b")), `"b" is running with its data`)
		wantSentence(t, via.RemoveMember(within(t), "b"), "conclave member replace c")
	}
	wantSentence(t, a.UpdateMember(within(t), "b", c.PeerURL()), `is the peer URL of node "c"`)
	for i, name := range []string{"a", "b"} {
		if err := a.UpdateMember(within(t), name, fmt.Sprintf("http://127.0.0.1:%d", i+1)); err != nil {
			t.Fatal(err)
		}
	}
	a.put("k", "v")
	b.wantValue("k", "v", api.ReadOptions{})
	if _, err := a.ReplaceMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	// The replacement has not started, so its vote does not count yet.
	wantSentence(t, a.RemoveMember(within(t), "b"), `"b" cannot be removed`)
	b.put("k", "w")
}

// A node that responds but has the wrong data does not count for the quorum, and can be replaced.
func TestStrayDoesNotCountForTheQuorum(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	old := r.refound()
	a := r.nodes[0]
	old.start()
	r.wantConflict(a, "c")
	wantSentence(t, a.RemoveMember(within(t), "b"), `"b" cannot be removed`)
	if _, err := a.ReplaceMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	a.put("k", "v")
}

// Of five nodes, one is down. Whatever operators order at the same time, the others keep a quorum.
func TestOperatorsAtOnce(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 5)
	a := r.nodes[0]
	r.nodes[4].stop()
	var operators sync.WaitGroup
	for _, n := range r.nodes[1:4] {
		name := n.Config.Name
		for _, order := range []func(){ // any of them may be rejected
			func() { _ = a.RemoveMember(within(t), name) },
			func() { _, _ = a.ReplaceMember(within(t), name) },
			func() { _ = a.UpdateMember(within(t), name, "http://127.0.0.1:1") },
		} {
			operators.Go(order)
		}
	}
	operators.Wait()
	testkit.Eventually(t, patience, func(context.Context) error { return second(a.Propose(within(t), shard, putCommand("k", "v"))) })
	for _, m := range a.Status().Members {
		if m.GetGeneration() != 1 {
			t.Errorf("a running node was replaced: %v", m)
		}
	}
}

// The founders of a restored cluster get the replica IDs that the nodes of the backup had. They
// are not removed in their place.
func TestRestoreUnderOtherNames(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	var backup bytes.Buffer
	if err := r.nodes[0].Backups().Backup(within(t), &backup); err != nil {
		t.Fatal(err)
	}
	var peers []api.Peer
	for _, n := range r.nodes {
		n.kill()
		n.Config.Name = "new-" + n.Config.Name
		n.Config.Dir = filepath.Join(t.TempDir(), "restored")
		peers = append(peers, api.Peer{Name: n.Config.Name, URL: n.PeerURL()})
	}
	for _, n := range r.nodes {
		n.Config.InitialCluster = peers
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(backup.Bytes())); err != nil {
			t.Fatal(err)
		}
	}
	r.startAll(r.nodes...)
	// When this returns, the leader has reconciled every record.
	d := r.join("zz")
	if _, err := r.nodes[0].AddMember(within(t), "zz", d.PeerURL(), true); err != nil {
		t.Fatal(err)
	}
	r.complete(r.nodes[0], "zz")
	_ = d.Config.PeerListeners[0].Close()
	for _, n := range r.nodes[:3] {
		if err := n.TransferLeader(within(t), 0, n.Config.Name); err != nil {
			t.Errorf("node %s cannot lead: %v", n.Config.Name, err)
		}
	}
}

// twoOfThree returns a cluster whose founder c has never started.
func twoOfThree(t *testing.T, change ...func(*cluster.Config)) *rig {
	t.Helper()
	r := prepareRig(t, 3, change...)
	_ = r.nodes[2].Config.PeerListeners[0].Close()
	r.nodes[2].Config.PeerListeners = nil
	r.startAll(r.nodes[:2]...)
	return r
}

// Two founders of three serve commands of the newest format, and the third can start late, with
// or without the cluster's token.
func TestTwoFoundersServe(t *testing.T) {
	testtier.Slow(t)
	r := twoOfThree(t, func(c *cluster.Config) { c.ClusterToken = "prod" })
	a, c := r.nodes[0], r.nodes[2]
	if err := a.Tables().ChangeRights(within(t), &logv1.Command{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: "r"}}}); err != nil {
		t.Error(err)
	}
	members, err := a.Members(within(t))
	if err != nil || len(members) != 3 || members[2].Node.GetPeerUrl() != c.PeerURL() || members[2].Reachable {
		t.Errorf("members: %v, %v", members, err)
	}
	wantSentence(t, a.RemoveMember(within(t), "b"), `"b" cannot be removed`)

	own := c.Config
	c.Config.ClusterToken = "typo"
	wantSentence(t, c.TryStart(), "--initial-cluster-token differs")
	c.Config = own
	c.Config.DataShards = 3
	wantSentence(t, c.TryStart(), "--data-shards 2")
	c.Config = own
	c.Config.InitialCluster = append(own.InitialCluster[:3:3], api.Peer{Name: "d", URL: "http://127.0.0.1:1"})
	wantSentence(t, c.TryStart(), "--initial-cluster lists a, b, c, not a, b, c, d")

	c.Config = own
	c.Config.ClusterToken, c.Config.JoinExisting = "", true
	r.startAll(c)
	a.kill()
	testkit.Eventually(t, patience, func(context.Context) error { return second(c.Propose(within(t), shard, putCommand("k", "v"))) })
}

// A founder that has never started can be replaced or removed, and its replica ID is not reused.
func TestAbsentFounderChanges(t *testing.T) {
	testtier.Full(t)
	t.Run("replace", func(t *testing.T) {
		r := twoOfThree(t)
		node, err := r.nodes[0].ReplaceMember(within(t), "c")
		if err != nil || node.GetReplicaId() != 4 {
			t.Fatalf("replaced: %v, %v", node, err)
		}
		r.nodes[2].Config.JoinExisting = true
		r.startAll(r.nodes[2])
		r.nodes[2].put("k", "v")
	})
	t.Run("remove", func(t *testing.T) {
		r := twoOfThree(t)
		twice(t, func() error { return r.nodes[0].RemoveMember(within(t), "c") })
		wantSentence(t, r.nodes[2].TryStart(), "was removed")
		r.nodes = r.nodes[:2]
		r.grow("d")
		r.nodes[2].put("k", "v")
	})
}

// A member that was down, or had never started, while another one was added catches up although
// that one leads.
func TestAbsentMemberFindsNewLeader(t *testing.T) {
	testtier.Full(t)
	for name, start := range map[string]func(*testing.T) *rig{
		"down": func(t *testing.T) *rig {
			r := newRig(t, 3)
			r.nodes[2].stop()
			return r
		},
		"never started": func(t *testing.T) *rig { return twoOfThree(t) },
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t)
			c, d := r.nodes[2], r.grow("d")
			if replica := d.Status().ReplicaID; replica != 4 {
				t.Fatalf("the new node is replica %d", replica)
			}
			testkit.Eventually(t, patience, func(context.Context) error { return d.TransferLeader(within(t), 0, "d") })
			d.put("k", "v")
			r.startAll(c)
			c.wantValue("k", "v", api.ReadOptions{})
		})
	}
}
