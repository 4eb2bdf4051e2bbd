package cluster_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// spoil applies a change to each file of a stopped node that matches a pattern.
func (n *node) spoil(t *testing.T, pattern string, change func(path string) error) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(n.Config.Dir, pattern))
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		if err := change(path); err != nil {
			t.Fatal(err)
		}
	}
}

func flipMiddle(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	data[len(data)/2] ^= 0xFF
	return os.WriteFile(path, data, 0o600)
}

func (n *node) putRandom() {
	value := make([]byte, 50_000)
	for i := range 5 {
		_, _ = rand.Read(value) // it never fails
		n.put(numbered("cold/", i), string(value))
	}
}

// rescued saves the directories of stopped nodes, and returns a node that has restored the file, and the warnings.
func rescued(t *testing.T, from ...*node) (restored *node, warnings string) {
	t.Helper()
	req := cluster.RescueRequest{Warn: func(format string, args ...any) { warnings += fmt.Sprintf(format+"\n", args...) }}
	for _, n := range from {
		req.Dirs = append(req.Dirs, n.Config.Dir)
	}
	var file bytes.Buffer
	if err := cluster.Rescue(within(t), from[0].Config, req, &file); err != nil {
		t.Fatal(err)
	}
	r := prepareRig(t, 1)
	if err := cluster.Restore(within(t), r.nodes[0].Config, bytes.NewReader(file.Bytes())); err != nil {
		t.Fatal(err)
	}
	r.startAll(r.nodes...)
	return r.nodes[0], warnings
}

func wantParts(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Fatalf("%q is missing in: %v", part, got)
		}
	}
}

// The state of a node that was behind and the log of a node whose state is damaged have all writes. Promise D1
func TestRescueCombinesStateAndLog(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 20, 1000 })
	damaged, lost, behind := r.nodes[0], r.nodes[1], r.nodes[2]
	damaged.putRandom()
	behind.put("k", "old")
	behind.stop()
	for range 60 { // the log is compacted past the other state, but retains these entries
		damaged.put("k", "new")
	}
	damaged.wantValue("k", "new", api.ReadOptions{})
	lost.kill()
	damaged.stop()
	damaged.spoil(t, fmt.Sprintf("sm/%d-*/db-*/*.blob", shard), flipMiddle)

	damaged.Config.ForceNewCluster, damaged.Config.AcceptDataLoss = true, true
	wantParts(t, damaged.TryStart(), fmt.Sprintf("the state of shard %d", shard), "conclave snapshot save")
	restored, warnings := rescued(t, damaged, behind)
	restored.wantValue("k", "new", api.ReadOptions{})
	wantParts(t, warnings, "is damaged", "the state in "+behind.Config.Dir+" and the log in "+damaged.Config.Dir)
}

// Damage in one namespace does not keep another of its shard from being saved. Promise S7
func TestRescueOfASparedNamespace(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 1, func(c *cluster.Config) { c.DataShards = 1 })
	n := r.nodes[0]
	if _, err := n.CreateNamespace(within(t), "blue", api.NamespaceOptions{}); err != nil {
		t.Fatal(err)
	}
	n.putRandom()
	n.putIn("blue", "k", "v")
	n.stop()
	n.spoil(t, fmt.Sprintf("sm/%d-*/db-*/*.blob", shard), flipMiddle)

	var stopped, running bytes.Buffer
	save := func(name string) error {
		return cluster.Rescue(within(t), n.Config, cluster.RescueRequest{Dirs: []string{n.Config.Dir}, Namespace: name}, &stopped)
	}
	wantParts(t, save("default"), "with an intact state")
	if err := save("blue"); err != nil {
		t.Fatal(err)
	}
	r.startAll(n)
	if err := n.Backups().RescueNamespace(within(t), "blue", &running); err != nil {
		t.Fatal(err)
	}
	for _, file := range [][]byte{stopped.Bytes(), running.Bytes()} {
		if saved := listed(t, file)[0]; saved.Keys != 1 {
			t.Errorf("the file has %+v", saved)
		}
	}
}

// Promise D1.
func TestForceRejectsASurvivorThatIsBehind(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 4)
	behind, ahead := r.nodes[0], r.nodes[1]
	behind.stop()
	ahead.put("k", "v")
	r.nodes[2].kill()
	r.nodes[3].kill()
	behind.Config.ForceNewCluster = true
	wantParts(t, behind.TryStart(), fmt.Sprintf("node b is ahead in shard %d", shard), "--accept-data-loss")

	ahead.kill()
	behind.Config.ForceNewCluster, ahead.Config.ForceNewCluster = false, true
	behind.start()
	r.startAll(ahead)
	ahead.wantValue("k", "v", api.ReadOptions{})
}

// startWithoutLog deletes the log of a stopped node, and returns when the node waits for its rebuild.
func startWithoutLog(t *testing.T, damaged *node) {
	damaged.spoil(t, "raft", os.RemoveAll)
	listener, err := net.Listen("tcp", damaged.Address)
	if err != nil {
		t.Fatal(err)
	}
	waiting, signal := context.WithCancel(within(t))
	defer signal()
	config := damaged.Config
	config.PeerListeners, config.Rebuilding = []net.Listener{listener}, signal
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	starting.Go(func() { _, _ = cluster.Start(t.Context(), config) }) // it fails when the test ends
	<-waiting.Done()
}

// A shard is neither rescued nor dropped without the data of a node that waits for its rebuild. Promise D1
func TestRescueBesideADamagedSurvivor(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 5)
	with, _ := r.split(shard)
	with[0].putIn("default", "k", "v")
	with[1].kill()
	with[2].kill()
	startWithoutLog(t, with[1])
	wantParts(t, with[0].Backups().RescueNamespace(within(t), "default", new(bytes.Buffer)), "node "+with[1].Config.Name+" is damaged", "--data-dir")
	testkit.Eventually(t, patience, func(context.Context) error {
		_, err := with[0].Governor().Drop(within(t), shard, api.DropOptions{Lost: true})
		if strings.Contains(fmt.Sprint(err), "still has a quorum or a leader") {
			return err
		}
		wantParts(t, err, "node "+with[1].Config.Name+" is damaged")
		return nil
	})
}

// A rescue cannot read a quarantined replica, so only an explicit request deletes it. Promise D1
func TestDropBesideAQuarantinedSurvivor(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 5)
	with, without := r.split(shard)
	with[1].kill()
	with[2].kill()
	survivor, _ := cluster.ReplicaOf(with[0].Cluster, shard)
	survivor.Quarantine(datadir.Quarantine{Reason: "its hash differs", Diverged: true})
	for _, n := range []*node{with[0], without[0]} {
		testkit.Eventually(t, patience, func(context.Context) error {
			_, err := n.Governor().Drop(within(t), shard, api.DropOptions{Lost: true})
			if strings.Contains(fmt.Sprint(err), "still has a quorum or a leader") {
				return err
			}
			wantParts(t, err, "node "+with[0].Config.Name+" has a quarantined replica", "--discard-quarantined")
			return nil
		})
	}
	if names, err := without[0].Governor().Drop(within(t), shard, api.DropOptions{Lost: true, Quarantined: true}); err != nil || len(names) != 1 {
		t.Errorf("the drop deleted %v: %v", names, err)
	}
}

// A peer that waits for the rebuild of its log has no vote, but its state may be ahead. Promise D1
func TestForceBesideADamagedSurvivor(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	damaged, forced := r.nodes[0], r.nodes[1]
	damaged.put("k", "v")
	for _, n := range r.nodes {
		n.kill()
	}
	startWithoutLog(t, damaged)

	forced.Config.ForceNewCluster = true
	wantParts(t, forced.TryStart(), "node a is running", "--accept-data-loss")
}

// Each shard reports its own time, however recent the writes of the others are.
func TestForceReportsTheLossOfEachShard(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 2)
	n := r.nodes[0]
	blue, err := n.CreateNamespace(within(t), "blue", api.NamespaceOptions{})
	for i := 0; i < 3 && err == nil; i++ { // without a request ID, whose timer would keep the shard busy
		_, err = n.Propose(within(t), blue.GetShardId(), in(api.Namespace{ID: blue.GetId()}, putCommand("k", "v")))
	}
	if err != nil {
		t.Fatal(err)
	}
	idle := time.Now().Truncate(time.Second)
	testkit.Eventually(t, patience, func(context.Context) error {
		if n.put("k", "v"); time.Since(idle) < 1500*time.Millisecond {
			return fmt.Errorf("it is still %v", idle)
		}
		return nil
	})
	for range 3 { // the stored commit index may be behind
		n.put("k", "v")
	}
	n.kill()
	r.nodes[1].kill()

	var reported sync.Map
	line := regexp.MustCompile(`may lack writes to shard \d+ \(namespaces: (\w+)\) from (.*) UTC onward`)
	n.Config.ForceNewCluster = true
	n.Config.Log = inprocess.Log().Level(zerolog.WarnLevel).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if match := line.FindStringSubmatch(message); match != nil {
			reported.Store(match[1], match[2])
		}
	}))
	r.startAll(n)
	for name, later := range map[string]bool{"blue": false, "default": true} {
		text, _ := reported.Load(name)
		if at, err := time.Parse(time.DateTime, fmt.Sprint(text)); err != nil || at.After(idle) != later {
			t.Errorf("namespace %s may lack writes from %v, and blue was idle from %v", name, text, idle)
		}
	}
}
