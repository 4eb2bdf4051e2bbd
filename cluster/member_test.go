package cluster_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A node whose disk is lost cannot restart under its old name: it refuses to start and
// names the remedy. After that, it joins as a new replica and has all data. Promise S2
func TestRegressionDragonboatInvalidCommitTo(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	victim, rest := r.nodes[2], r.nodes[:2]
	rest[0].put("k", "v1")
	victim.stop()
	if err := os.RemoveAll(victim.Config.Dir); err != nil {
		t.Fatal(err)
	}
	wantSentence(t, victim.TryStart(), `conclave member replace c`, "--initial-cluster-state existing")

	node, err := rest[0].ReplaceMember(within(t), "c")
	if err != nil {
		t.Fatal(err)
	}
	if node.GetGeneration() != 2 || node.GetReplicaId() != 4 {
		t.Errorf("the new node: %v, want generation 2 and replica 4", node)
	}
	again, err := rest[1].ReplaceMember(within(t), "c")
	if err != nil || again.GetReplicaId() != 4 {
		t.Errorf("replaced again: %v, %v", again, err)
	}
	rest[1].put("k", "v2")

	victim.Config.JoinExisting = true
	victim.start()
	victim.WaitReady()
	victim.wantValue("k", "v2", api.ReadOptions{})
	victim.put("k", "v3")
	rest[0].wantValue("k", "v3", api.ReadOptions{})

	// The new node counts: with it and one other there is a majority.
	rest[0].kill()
	// The node may have led, and only a command with a request ID certainly survives
	// that.
	if result, err := victim.Propose(within(t), shard, withID(putCommand("k", "v4"), "t", 1)); err != nil || result.GetRefusal() != nil {
		t.Fatalf("put without the killed node: %v, %v", err, result.GetRefusal())
	}
	rest[1].wantValue("k", "v4", api.ReadOptions{})

	victim.stop()
	victim.start()
	victim.WaitReady()
	victim.wantValue("k", "v4", api.ReadOptions{})
}

// Every node is replaced in turn. Nodes that join later accept the replaced ones as
// members, even as leaders. Promise S2
func TestAllAreReplaced(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	r.nodes[0].put("k", "v")
	for _, victim := range r.nodes {
		victim.stop()
		if err := os.RemoveAll(victim.Config.Dir); err != nil {
			t.Fatal(err)
		}
		var other *node
		for _, n := range r.nodes {
			if n != victim {
				other = n
			}
		}
		if _, err := other.ReplaceMember(within(t), victim.Config.Name); err != nil {
			t.Fatal(err)
		}
		victim.Config.JoinExisting = true
		victim.start()
		victim.WaitReady()
		victim.wantValue("k", "v", api.ReadOptions{})
		// The next node joins shards that this one leads.
		if err := victim.TransferLeader(within(t), 0, victim.Config.Name); err != nil {
			t.Fatal(err)
		}
	}
}

// A process that still runs on replaced data is refused and stops. Promise S2
func TestRegressionDragonboatZombie(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	victim := r.nodes[2]
	victim.stop()
	if _, err := r.nodes[0].ReplaceMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	victim.start()
	select {
	case err := <-victim.Fatal:
		wantSentence(t, err, "replaced")
	case <-within(t).Done():
		t.Fatal("the replaced node was not told")
	}
}

// A wiped node that reaches no peer at its start is refused as soon as it does. Promise
// S2
func TestLostDiskUnseen(t *testing.T) {
	testtier.Slow(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	r.nodes[0].put("k", "v")
	victim := r.nodes[2]
	victim.stop()
	if err := os.RemoveAll(victim.Config.Dir); err != nil {
		t.Fatal(err)
	}
	w.isolate("c")
	victim.start()
	w.heal()
	select {
	case err := <-victim.Fatal:
		wantSentence(t, err, "conclave member replace c")
	case <-within(t).Done():
		t.Fatal("the wiped node was not refused")
	}
}

// A data directory with missing parts is rebuilt if other nodes have the data. Promise S2
func TestRegressionDragonboatLostPart(t *testing.T) {
	testtier.Full(t)
	for _, part := range []string{"raft", "sm/2-1"} {
		for _, size := range []int{1, 3} {
			n := newRig(t, size).nodes[0]
			n.stop()
			if err := os.RemoveAll(n.Config.Dir + "/" + part); err != nil {
				t.Fatal(err)
			}
			if size == 1 {
				wantSentence(t, n.TryStart(), "was lost", "conclave snapshot restore")
				continue
			}
			n.start()
			for ctx := within(t); n.RepairStats().RecentRebuilds == 0 || !n.HasReplica(2) || n.Healthy() != nil; {
				if !pause.For(ctx, 10*time.Millisecond) {
					t.Fatalf("%s was not rebuilt: %+v", part, n.Status())
				}
			}
			if replaced := n.Status().ReplicaID != 1; replaced != (part == "raft") {
				t.Errorf("without %s, the node has the replica ID %d", part, n.Status().ReplicaID)
			}
		}
	}
}

// A founder with another token that cannot ask its peers first stops when it meets them in Raft's
// handshake.
func TestOtherCluster(t *testing.T) {
	testtier.Full(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	stranger := r.nodes[2]
	stranger.stop()
	stranger.Config.Dir = t.TempDir()
	stranger.Config.ClusterToken = "other"
	w.isolate("c")
	stranger.start()
	w.heal()
	select {
	case err := <-stranger.Fatal:
		wantSentence(t, err, "cluster")
	case <-within(t).Done():
		t.Fatal("the stranger was not refused")
	}
}

// A directory belongs to one node of one cluster.
func TestWrongDirectory(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	a, b := r.nodes[0], r.nodes[1]
	a.stop()
	own := a.Config

	a.Config.Dir = b.Config.Dir
	wantSentence(t, a.TryStart(), "in use by another process")
	b.stop()
	wantSentence(t, a.TryStart(), `belongs to node "b"`)
	a.Config = own
	a.start()
}

// The configured members matter only for a new directory, because they may have changed
// since. kubeadm's upgrade configures a node alone, and a flag may still name a former
// member.
func TestConfiguredMembersOfARestart(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	r.nodes[0].put("k", "v1")
	for i, n := range r.nodes {
		n.stop()
		n.Config.InitialCluster = []api.Peer{{Name: n.Config.Name, URL: "http://" + n.Address}}
		if i == 2 {
			n.Config.InitialCluster = append(n.Config.InitialCluster, api.Peer{Name: "gone", URL: "http://127.0.0.1:1"})
		}
		n.start()
		n.WaitReady()
	}
	r.nodes[2].wantValue("k", "v1", api.ReadOptions{})
	if members := r.nodes[2].Status().Members; len(members) != 3 {
		t.Errorf("members %v, want three", members)
	}
	// What needs the newest format is not put off by a node that is only configured.
	if err := r.nodes[2].Tables().ChangeRights(within(t), &logv1.Command{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: "r"}}}); err != nil {
		t.Error(err)
	}
}

func wantSentence(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want one with %q", parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("error %q, want one with %q", err, part)
		}
	}
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("error %q is more than one line", err)
	}
}
