package cluster_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// A directory stays usable if its machine is renamed or its disk moves to another one.
func TestRegressionDragonboatHostnameChanged(t *testing.T) {
	n := newRig(t, 1).nodes[0]
	n.put("k", "v")
	n.stop()
	raft := filepath.Join(n.Config.Dir, "raft")
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(raft, host), filepath.Join(raft, "elsewhere")); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.WaitReady()
	n.wantValue("k", "v", api.ReadOptions{})
}

// A configuration error is reported in one clear sentence, and nothing is left running.
func TestCannotStart(t *testing.T) {
	n := newRig(t, 1).nodes[0]
	n.stop()
	own := n.Config
	damage := func(file string, at int) func(*testing.T) {
		return func(t *testing.T) {
			path := filepath.Join(own.Dir, file)
			whole, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			broken := append([]byte(nil), whole...)
			broken[at] ^= 0x20
			if err := os.WriteFile(path, broken, 0o600); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = os.WriteFile(path, whole, 0o600) })
		}
	}
	for _, c := range []struct {
		name     string
		change   func(*testing.T)
		sentence string
	}{
		{"damaged identity", damage("identity", 60), "identity is damaged"},
		{"identity of another kind", damage("identity", 0), "identity is damaged"},
		{"damaged state", func(t *testing.T) {
			damage("sm/2-1/CURRENT", 0)(t)
		}, "the state of shard 2 is damaged"},
		{"damaged log", func(t *testing.T) {
			const name = "snapshot-00000000FFFFFFFF"
			logs, err := filepath.Glob(filepath.Join(own.Dir, "raft/*/*/logdb-0"))
			if len(logs) != 1 {
				t.Fatalf("the logs are %v: %v", logs, err)
			}
			dir := filepath.Join(logs[0], "../snapshot-part-2/snapshot-2-1", name)
			t.Cleanup(func() { _ = os.RemoveAll(dir) })
			if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name+".gbsnap"), nil, 0o600)); err != nil {
				t.Fatal(err)
			}
		}, "the Raft log in"},
		{"no port", func(*testing.T) { n.Config.PeerListeners = []net.Listener{} }, "needs an address to listen on"},
		{"bad URL", func(*testing.T) { n.Config.InitialCluster = []api.Peer{{Name: "a", URL: "10.0.0.1:7401"}} }, "must look like http://host:7401"},
		{"directory is a file", func(t *testing.T) {
			n.Config.Dir = filepath.Join(t.TempDir(), "file")
			if err := os.WriteFile(n.Config.Dir, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}, "cannot create the data directory"},
		{"not a member", func(*testing.T) { n.Config.Name = "z" }, "not in the initial cluster"},
		{"too many shards", func(*testing.T) { n.Config.DataShards = 17 }, "must be 1 to 16"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n.Config = own
			c.change(t)
			wantSentence(t, n.TryStart(), c.sentence)
		})
	}
	n.Config = own
	n.start()
	n.WaitReady()
}

// Nodes that restart at other addresses find each other, even if all of them have
// moved.
func TestAddressesChange(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	r.nodes[0].put("k", "v")
	for _, n := range r.nodes {
		n.stop()
	}
	var moved []api.Peer
	var listeners []net.Listener
	for _, n := range r.nodes {
		ln := testport.Listen(t)
		listeners = append(listeners, ln)
		moved = append(moved, api.Peer{Name: n.Config.Name, URL: "http://" + ln.Addr().String()})
	}
	for i, n := range r.nodes {
		n.Config.PeerListeners = listeners[i : i+1]
		n.Config.InitialCluster = moved
		n.start()
	}
	for i, n := range r.nodes {
		n.WaitReady()
		n.wantValue("k", "v", api.ReadOptions{})
		testkit.Eventually(t, patience, func(context.Context) error {
			if got := n.Status().Members[i].GetPeerUrl(); got != moved[i].URL {
				return errors.New("the record still has " + got)
			}
			return nil
		})
	}
}

// A follower that was down while the log was compacted gets the state in a snapshot.
func TestRegressionDragonboatCatchUpBySnapshot(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 20, 5 })
	away := r.others(r.leader(r.nodes[0], shard))[0]
	rest := r.others(away)
	away.stop()
	for i := range 200 {
		rest[0].put(numbered("k", i%50), "v")
	}
	away.start()
	away.WaitReady()
	away.wantValue("k0049", "v", api.ReadOptions{})
	_, hashes, err := rest[0].Hash(within(t), shard)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range hashes {
		if h.Err != nil || h.Hash != hashes[0].Hash {
			t.Errorf("hashes: %+v", hashes)
		}
	}
}
