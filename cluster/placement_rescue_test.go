package cluster_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
)

// The system shard has lost its quorum, but two other survivors would still grant the locks of a data shard.
func TestForceWhileOthersServeAShard(t *testing.T) {
	r := newPlacedRig(t, 6, func(c *cluster.Config) { c.DataShards = 1 })
	with, without := r.split(shard)
	a := with[0]
	a.put("k", "v")
	a.wantValue("k", "v", cluster.ReadOptions{})
	for _, n := range append(without, a) {
		n.kill()
	}
	a.config.ForceNewCluster = true
	if err := a.try(); err == nil || !strings.Contains(err.Error(), "would continue to serve shard 2") {
		t.Fatalf("--force-new-cluster beside a working shard: %v", err)
	}
	with[1].kill()
	r.startAll(a)
	a.wantValue("k", "v", cluster.ReadOptions{})
}

// In any order of the directories, a shard comes from the latest, here a replica that has joined.
func TestRescuePrefersTheLatestDirectory(t *testing.T) {
	r := newPlacedRig(t, 4)
	with, without := r.split(shard)
	left, joined, copied := with[0], without[0], with[1]
	left.putIn("default", "k", "old")
	copied.stop()
	stale := filepath.Join(t.TempDir(), "stale")
	if err := os.CopyFS(stale, os.DirFS(copied.config.Dir)); err != nil {
		t.Fatal(err)
	}
	r.startAll(copied)
	r.placed()
	r.move(shard, left, joined)
	joined.putIn("default", "k", "new")
	joined.wantIn("default", "k", "new")
	for _, n := range r.nodes {
		n.kill()
	}
	rescue := func(out io.Writer, dirs ...string) error {
		return cluster.Rescue(within(t), left.config, dirs, "default", out)
	}
	if err := rescue(io.Discard, stale, stale+"/"); err == nil || !strings.Contains(err.Error(), "given twice") {
		t.Errorf("the same directory twice: %v", err)
	}
	if err := rescue(io.Discard, left.config.Dir); err == nil || !strings.Contains(err.Error(), "nodes: "+min(copied.config.Name, joined.config.Name)) {
		t.Errorf("a directory without the shard: %v", err)
	}
	next := startRig(t, 1).nodes[0]
	for name, dirs := range map[string][]string{"first": {stale, left.config.Dir, joined.config.Dir}, "last": {joined.config.Dir, stale}} {
		var file bytes.Buffer
		if err := rescue(&file, dirs...); err != nil {
			t.Fatal(err)
		}
		if _, err := next.RestoreNamespace(within(t), name, 1, &file); err != nil {
			t.Fatal(err)
		}
		next.wantIn(name, "k", "new")
	}
}
