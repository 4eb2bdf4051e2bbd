package cluster_test

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

// Promise D2. A node without a replica does not fall back to one that is behind what it has returned.
func TestRemoteReadsNeverGoBack(t *testing.T) {
	testtier.Slow(t)
	w := newNetwork()
	r := newPlacedRig(t, 4, w.configure)
	with, without := r.split(shard)
	outside, leader := without[0], r.leader(with[0], shard)
	behind := with[0]
	if behind == leader {
		behind = with[1]
	}
	outside.put("k", "old")
	behind.wantValue("k", "old", api.ReadOptions{})
	w.isolate(behind.Config.Name)
	outside.put("k", "new")
	outside.wantValue("k", "new", api.ReadOptions{})

	for _, n := range with {
		w.isolate(n.Config.Name)
	}
	w.reconnect(behind.Config.Name)
	ctx, cancel := timeLimit(t, 2*time.Second)
	defer cancel()
	if answer, err := outside.Query(ctx, shard, api.ReadOptions{Serializable: true}, rangeQuery("k")); err == nil {
		t.Errorf("only a stale replica is reachable, and a read returns %v", answer)
	}
	w.heal()
	outside.wantValue("k", "new", api.ReadOptions{Serializable: true})
}

// The state has no write-ahead log, so after a crash a node's table can be older than its replicas.
func TestOldTableDeletesNoReplica(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	with, without := r.split(shard)
	n := without[0]
	with[0].put("k", "v")
	n.stop()
	states, old := filepath.Join(n.Config.Dir, "sm"), t.TempDir()
	copySystemState(t, states, old)
	r.startAll(n)
	r.move(shard, with[0], n)
	n.kill()
	copySystemState(t, old, states)

	replay := make(chan struct{})
	resume := sync.OnceFunc(func() { close(replay) })
	defer resume()
	n.Config.NewMachine = hookShard(api.SystemShard, func() { <-replay }, func(string) {})
	n.start()
	if row := n.row(shard); len(row.Replicas) == 0 || hosts(row, n) {
		t.Fatalf("the node does not have the old table: %+v", row)
	}
	ctx, cancel := timeLimit(t, 2*time.Second)
	defer cancel()
	for pause.For(ctx, 20*time.Millisecond) {
		if files, err := filepath.Glob(filepath.Join(states, "2-*")); err != nil || len(files) != 2 { // a state and its mark
			t.Fatalf("the node has deleted its replica: %v, %v", files, err)
		}
	}
	resume()
	r.placed()
	n.sameReplicas(shard)
}

// copySystemState replaces the system shard's state directory in to with the one in from.
func copySystemState(t *testing.T, from, to string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(from, "1-?"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	target := filepath.Join(to, filepath.Base(found[0]))
	if err := os.RemoveAll(target); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(target, os.DirFS(found[0])); err != nil {
		t.Fatal(err)
	}
}
