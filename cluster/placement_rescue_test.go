package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine"
)

// The system shard has lost its quorum, but two other survivors would still grant the locks of a data shard.
func TestForceWhileOthersServeAShard(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 6, func(c *cluster.Config) { c.DataShards = 1 })
	with, without := r.split(shard)
	a := with[0]
	a.put("k", "v")
	a.wantValue("k", "v", api.ReadOptions{})
	for _, n := range append(without, a) {
		n.kill()
	}
	// The survivors may elect a leader, and so get ahead. Accepting that loss does not permit two clusters.
	a.Config.ForceNewCluster, a.Config.AcceptDataLoss = true, true
	if err := a.TryStart(); err == nil || !strings.Contains(err.Error(), "would continue to serve shard 2") {
		t.Fatalf("--force-new-cluster beside a working shard: %v", err)
	}
	with[1].kill()
	testkit.Must(t, os.Remove(filepath.Join(a.Config.Dir, "rejected-force")))
	r.startAll(a)
	a.wantValue("k", "v", api.ReadOptions{})
}

// In any order of the directories, a shard comes from the latest, here a replica that has joined.
func TestRescuePrefersTheLatestDirectory(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	with, without := r.split(shard)
	left, joined, copied := with[0], without[0], with[1]
	left.putIn("default", "k", "old")
	copied.stop()
	stale := filepath.Join(t.TempDir(), "stale")
	if err := os.CopyFS(stale, os.DirFS(copied.Config.Dir)); err != nil {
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
		return cluster.Rescue(within(t), left.Config, cluster.RescueRequest{Dirs: dirs, Namespace: "default"}, out)
	}
	if err := rescue(io.Discard, stale, stale+"/"); err == nil || !strings.Contains(err.Error(), "given twice") {
		t.Errorf("the same directory twice: %v", err)
	}
	if err := rescue(io.Discard, left.Config.Dir); err == nil || !strings.Contains(err.Error(), "nodes: "+min(copied.Config.Name, joined.Config.Name)) {
		t.Errorf("a directory without the shard: %v", err)
	}
	next := newRig(t, 1).nodes[0]
	for name, dirs := range map[string][]string{"first": {stale, left.Config.Dir, joined.Config.Dir}, "last": {joined.Config.Dir, stale}} {
		var file bytes.Buffer
		if err := rescue(&file, dirs...); err != nil {
			t.Fatal(err)
		}
		if _, err := next.Backups().RestoreNamespace(within(t), name, 1, &file); err != nil {
			t.Fatal(err)
		}
		next.wantIn(name, "k", "new")
	}
}

// The only survivor lacks the shard of the default namespace. The rest of the cluster is recovered.
func TestRescueWithoutALostShard(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	_, without := r.split(shard)
	survivor := without[0]
	blue, err := survivor.CreateNamespace(within(t), "blue", api.NamespaceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if with, _ := r.split(blue.GetShardId()); !slices.Contains(with, survivor) { // the planner may have retired both
		r.move(blue.GetShardId(), with[0], survivor)
	}
	survivor.putIn("blue", "k", "v")
	survivor.wantIn("blue", "k", "v")
	before := survivor.putIn("default", "k", "v")
	if _, err := survivor.Tables().ProtectNamespace(within(t), "default", true); err != nil { // which must not block the rescue
		t.Fatal(err)
	}
	if err := survivor.Tables().ChangeRights(within(t), &logv1.Command{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "alice"}}}); err != nil {
		t.Fatal(err)
	}
	for _, n := range r.nodes {
		n.kill()
	}
	var file bytes.Buffer
	var warnings []string
	req := cluster.RescueRequest{Dirs: []string{survivor.Config.Dir}, Warn: func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }}
	wantSentence(t, cluster.Rescue(within(t), survivor.Config, req, &file), "--drop-lost")
	req.DropLost = true
	if err := cluster.Rescue(within(t), survivor.Config, req, &file); err != nil {
		t.Fatal(err)
	}
	if len(warnings) != 3 || !strings.Contains(warnings[0], "namespaces: default") || !strings.Contains(warnings[2], "comes from "+survivor.Config.Dir) {
		t.Errorf("the warnings: %q", warnings)
	}
	a := restorePlaced(t, 3, file.Bytes()).nodes[0]
	a.wantIn("blue", "k", "v")
	if after := a.putIn("default", "k", "w"); after <= before+1 {
		t.Errorf("revision %d follows %d", after, before)
	}
	rights, err := a.Tables().Rights(within(t), api.ReadOptions{}, &queryv1.GetRights{})
	if err != nil || !slices.ContainsFunc(rights.GetUsers(), func(u *queryv1.User) bool { return u.GetName() == "alice" }) {
		t.Errorf("the users: %v, %v", rights, err)
	}
}

// One survivor has an acknowledged write only in its log, and the other lacks it. Through any node, the
// rescue has that write.
func TestRescueFromARunningSurvivor(t *testing.T) {
	testtier.Full(t)
	w, gates := newNetwork(), make(map[string]*sync.Mutex)
	r := newPlacedRig(t, 5, w.configure, func(c *cluster.Config) {
		gate := new(sync.Mutex)
		gates[c.Name], c.DataShards = gate, 1
		c.NewMachine = func(m cluster.MachineConfig) cluster.Machine {
			if m.Shard == api.SystemShard || m.DataShards == 0 { // or temporary
				return newMachine(m)
			}
			return gatedMachine{newMachine(m).(*statemachine.Machine), gate}
		}
	})
	with, without := r.split(shard)
	stale, complete, lost, outsider := with[0], with[1], with[2], without[0]
	if err := errors.Join(
		second(lost.CreateNamespace(within(t), "neighbor", api.NamespaceOptions{})),
		outsider.TransferLeader(within(t), api.SystemShard, outsider.Config.Name), lost.TransferLeader(within(t), shard, lost.Config.Name),
	); err != nil {
		t.Fatal(err)
	}
	lost.putIn("neighbor", "k", "first")
	lost.putIn("default", "applied", "v")
	complete.wantIn("default", "applied", "v")
	w.separate(stale.Config.Name, lost.Config.Name)
	w.separate(stale.Config.Name, complete.Config.Name)
	gates[complete.Config.Name].Lock()
	defer gates[complete.Config.Name].Unlock()
	lost.putIn("neighbor", "k", "second")
	lost.putIn("default", "logged", "v")
	lost.kill()

	next := newRig(t, 1).nodes[0]
	for _, through := range []*node{outsider, complete} {
		var file bytes.Buffer
		if err := through.Backups().RescueNamespace(within(t), "default", &file); err != nil {
			t.Fatal(err)
		}
		if ns := listed(t, file.Bytes())[0]; ns.RescuedFrom != complete.Config.Name || ns.Keys != 2 {
			t.Errorf("the rescue has %+v", ns)
		}
		if _, err := next.Backups().RestoreNamespace(within(t), through.Config.Name, 1, &file); err != nil {
			t.Fatal(err)
		}
		next.wantIn(through.Config.Name, "logged", "v")
	}
	if left, err := os.ReadDir(filepath.Join(complete.Config.Dir, "scratch")); err != nil || len(left) > 0 {
		t.Errorf("the rescue left %v (%v)", left, err)
	}
}
