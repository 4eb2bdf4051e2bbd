package cluster_test

import (
	"sync"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// A member joins without the cluster's token if the cluster expects it at its URL, and restarts
// with any token.
func TestTokenOnlyAppliesAtBootstrap(t *testing.T) {
	testtier.Full(t)
	r := prepareRig(t, 1, func(c *cluster.Config) { c.ClusterToken = "prod" })
	a := r.nodes[0]
	r.startAll(a)
	b := r.join("b")
	b.Config.ClusterToken = ""
	wantSentence(t, b.TryStart(), "does not expect node", "conclave member add b --peer-urls "+b.PeerURL())

	if _, err := a.AddMember(within(t), "b", "http://127.0.0.1:1", false); err != nil {
		t.Fatal(err)
	}
	wantSentence(t, b.TryStart(), `expects node "b" at http://127.0.0.1:1`)
	if err := a.RemoveMember(within(t), "b"); err != nil {
		t.Fatal(err)
	}

	if _, err := a.AddMember(within(t), "", b.PeerURL(), false); err != nil {
		t.Fatal(err)
	}
	b.Config.JoinExisting = false
	wantSentence(t, b.TryStart(), "start this node with --initial-cluster-state existing")
	b.Config.JoinExisting = true
	r.startAll(b)
	r.settled(a, "b")
	b.put("k", "v")

	a.stop()
	b.stop()
	a.Config.ClusterToken, b.Config.ClusterToken = "", "other"
	r.startAll(a, b)
	a.wantValue("k", "v", api.ReadOptions{})
}

// Each node in turn is stopped, wiped and started with a new token. The first waits, and the new
// cluster serves once the second is there.
func TestRebuildInPlace(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	a.put("k", "old")
	for _, n := range r.nodes {
		n.Config.ClusterToken = "new"
	}
	a.wipe()
	waits := a.logs("waiting for the other founding members")
	var first sync.WaitGroup
	first.Go(func() {
		if err := a.TryStart(); err != nil {
			t.Error(err)
		}
	})
	testkit.Eventually(t, patience, waits)
	b.wipe()
	b.start()
	if first.Wait(); t.Failed() {
		t.FailNow()
	}
	a.WaitReady()
	b.WaitReady()
	a.wantValue("k", "", api.ReadOptions{})
	a.put("k", "new")
	c.wipe()
	r.startAll(c)
	c.wantValue("k", "new", api.ReadOptions{})
}

// A node that is to join an etcd cluster says so.
func TestJoiningEtcd(t *testing.T) {
	a := prepareRig(t, 1).nodes[0]
	a.Config.InitialCluster = append(a.Config.InitialCluster, api.Peer{Name: "b", URL: etcdPeerPort(t)})
	a.Config.JoinExisting = true
	wantSentence(t, a.TryStart(), "is an etcd cluster", "conclave import etcd")
}
