package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A backup through a node that lacks shards has them all, and each restored node keeps only its own.
func TestRestorePlacedCluster(t *testing.T) {
	testtier.Slow(t)
	r := newPlacedRig(t, 4)
	r.nodes[0].ownShard("blue")
	before := r.nodes[0].putIn("default", "k", "v")
	r.nodes[0].putIn("blue", "k", "w")
	_, without := r.split(shard)
	var file bytes.Buffer
	if err := without[0].Backups().Backup(within(t), &file); err != nil {
		t.Fatal(err)
	}
	for _, n := range r.nodes {
		n.kill()
	}
	next := restorePlaced(t, 4, file.Bytes())
	for _, n := range next.nodes {
		n.wantIn("default", "k", "v")
		n.wantIn("blue", "k", "w")
	}
	if after := next.nodes[0].putIn("default", "k", "next"); after <= before+1 {
		t.Errorf("revision %d follows %d", after, before)
	}
	with, without := next.split(shard)
	next.move(shard, with[0], without[0])
	next.nodes[0].sameReplicas(shard)
}

func restorePlaced(t *testing.T, size int, file []byte) *rig {
	t.Helper()
	r := prepareRig(t, size)
	for _, n := range r.nodes {
		if err := cluster.Restore(within(t), n.Config, bytes.NewReader(file)); err != nil {
			t.Fatal(err)
		}
	}
	r.startAll(r.nodes...)
	r.placed()
	return r
}

// The steps of docs/scaling.md for a shard that has lost two of its three nodes.
func TestShardLosesItsQuorum(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 5)
	with, without := r.split(shard)
	survivor, outside := with[0], without[0]
	others, _ := r.split(4)
	for _, from := range with[1:] { // the other shard must survive
		if _, free := r.split(4); slices.Contains(others, from) {
			r.move(4, from, slices.DeleteFunc(free, func(n *node) bool { return slices.Contains(with[1:], n) })[0])
		}
	}
	if _, err := outside.CreateNamespace(within(t), "blue", api.NamespaceOptions{}); err != nil {
		t.Fatal(err)
	}
	before := outside.putIn("default", "k", "v")
	survivor.wantIn("default", "k", "v")
	with[1].kill()
	with[2].kill()

	outside.putIn("blue", "k", "w")
	testkit.Eventually(t, patience, func(context.Context) error {
		if row := outside.row(shard); row.Leader != "" || !row.UnderReplicated || row.Blocked == "" || survivor.Healthy() != nil {
			return fmt.Errorf("%+v; health: %v", row, survivor.Healthy())
		}
		return nil
	})
	if err := outside.Backups().Backup(within(t), io.Discard); err == nil || !strings.Contains(err.Error(), "namespaces: default") {
		t.Errorf("a backup without shard %d: %v", shard, err)
	}
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, outside.RemoveMember(within(t), with[1].Config.Name))

	var file bytes.Buffer
	if err := cluster.Rescue(within(t), survivor.Config, cluster.RescueRequest{Dirs: []string{survivor.Config.Dir}, Namespace: "default"}, &file); err == nil || !strings.Contains(err.Error(), "stop the node") {
		t.Errorf("saving from a running node: %v", err)
	}
	survivor.stop()
	if err := cluster.Rescue(within(t), survivor.Config, cluster.RescueRequest{Dirs: []string{survivor.Config.Dir}, Namespace: "default"}, &file); err != nil {
		t.Fatal(err)
	}
	r.startAll(survivor)
	if _, err := outside.Tables().ProtectNamespace(within(t), "default", true); err != nil {
		t.Fatal(err)
	}
	wantSentence(t, second(outside.Governor().Drop(within(t), shard, api.DropOptions{Lost: true})), "is protected")
	if _, err := outside.Tables().ProtectNamespace(within(t), "default", false); err != nil {
		t.Fatal(err)
	}
	if names, err := outside.Governor().Drop(within(t), shard, api.DropOptions{Lost: true}); err != nil || !slices.Equal(names, []string{"default"}) {
		t.Fatal(names, err)
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		if ns, ok := outside.LocalNamespace("default"); !ok || ns.Shard == shard {
			return errors.New("there is no new default namespace")
		}
		return nil
	})
	if revision, err := outside.Backups().RestoreNamespace(within(t), "default", restored.DefaultBump, &file); err != nil || revision <= before {
		t.Fatal(revision, err)
	}
	survivor.wantIn("default", "k", "v")
	r.placed(survivor, outside, without[1])
}

// No node has every shard, so --force-new-cluster fails, and several directories together restore the cluster.
func TestRescuePlacedCluster(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	r.nodes[0].putIn("default", "k", "v")
	with, without := r.split(shard)
	with[0].wantIn("default", "k", "v")
	for _, n := range r.nodes {
		n.kill()
	}
	lacking := without[0]
	lacking.Config.ForceNewCluster = true
	if err := lacking.TryStart(); err == nil || !strings.Contains(err.Error(), "namespaces: default") {
		t.Errorf("--force-new-cluster without a shard: %v", err)
	}
	var file bytes.Buffer
	if err := cluster.Rescue(within(t), lacking.Config, cluster.RescueRequest{Dirs: []string{lacking.Config.Dir}}, &file); err == nil || !strings.Contains(err.Error(), "namespaces: default") || file.Len() > 0 {
		t.Errorf("saving without a shard: %v", err)
	}
	if err := cluster.Rescue(within(t), lacking.Config, cluster.RescueRequest{Dirs: []string{lacking.Config.Dir, with[0].Config.Dir}}, &file); err != nil {
		t.Fatal(err)
	}
	restorePlaced(t, 3, file.Bytes()).nodes[0].wantIn("default", "k", "v")
}

func TestForcePlacedNodeWithEveryShard(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 3)
	a := r.nodes[0]
	a.ownShard("blue")
	a.putIn("blue", "k", "v")
	a.wantIn("blue", "k", "v")
	for _, n := range r.nodes {
		n.kill()
	}
	a.Config.ForceNewCluster = true
	r.startAll(a)
	a.wantIn("blue", "k", "v")
	a.ownShard("green")
	a.putIn("green", "k", "v")
}
