package scale

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Promise D4.
func TestGrowAndShrink(t *testing.T) {
	r := newRig(t, profile.Config{Flags: []string{"--data-shards", "6"}})
	end := r.load(r.namespaces(6))
	r.run("placement", "set", "--replicas", "3")
	for range 6 {
		r.join()
	}
	r.await(spread)
	r.run("endpoint", "hash")
	r.run("member", "drain", "n9")
	for _, n := range slices.Backward(r.Nodes[3:]) {
		r.run("member", "remove", n.Name)
		if _, err := n.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	if p := r.await(spread); len(p.GetNodes()) != 3 {
		t.Errorf("the nodes: %v", p.GetNodes())
	}
	end()
	r.run("endpoint", "hash")
}

// Promise U1.
func TestUpgradeAndSpread(t *testing.T) {
	r := newRig(t, profile.Config{Binary: launch.Release(t, launch.LastRelease())})
	end := r.load(r.namespaces(2))
	for i, n := range r.Nodes {
		n.Binary, n.Flags = launch.Conclave.Path(t), zoneFlags(i)
		if err := n.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		_, err := r.try("placement", "set", "--replicas", "3")
		return err
	})
	for range 3 {
		r.join()
	}
	r.await(spread)
	end()
	r.run("endpoint", "hash")
}

func TestLeadersSpreadAfterARollingRestart(t *testing.T) {
	r := newRig(t, profile.Config{Flags: []string{"--data-shards", "16"}})
	for _, n := range r.Nodes {
		if err := n.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	r.await(leadersSpread)
	if took := time.Since(began); took > time.Minute {
		t.Errorf("the leaders were spread after %v", took)
	}
}

// leadersSpread checks that each data shard has a leader, and that the nodes' numbers of them differ by at
// most one, or two with a node that leads fewer because it also leads the system shard.
func leadersSpread(p *conclavev1.GetPlacementResponse) error {
	var counts []int32
	all := 0
	for _, n := range p.GetNodes() {
		counts, all = append(counts, n.GetLeaders()), all+int(n.GetLeaders())
	}
	slices.Sort(counts)
	if most := counts[len(counts)-1]; all != len(p.GetShards()) || most-counts[1] > 1 || most-counts[0] > 2 {
		return fmt.Errorf("the nodes lead %v data shards", counts)
	}
	return nil
}

// TestLostShardRunbook runs the commands of the manual as they are printed.
func TestLostShardRunbook(t *testing.T) {
	r := newRig(t, profile.Config{Size: 5, Flags: []string{"--data-shards", "1"}}) // the system shard needs all three survivors
	r.run("placement", "set", "--replicas", "3")
	r.await(settled)
	r.run("namespace", "create", "blue", "--own-shard", "--max-writes", "500")
	shards := r.await(settled).GetShards()
	lost := shards[len(shards)-1]
	before, err := r.client("blue", profile.WriteKeys).Put(t.Context(), "k", "v")
	if err != nil {
		t.Fatal(err)
	}
	r.run("endpoint", "hash") // all replicas have the write
	killed := onlyLosing(t, lost, shards)
	for _, name := range killed {
		r.node(name).Kill()
	}
	// Each node notices the loss by itself, and the CLI may call any of them.
	for _, n := range r.Nodes {
		if !n.Runs() {
			continue
		}
		r.ask(n)
		r.await(func(p *conclavev1.GetPlacementResponse) error {
			if s := p.GetShards()[len(shards)-1]; s.GetLeader() != "" || !s.GetUnderReplicated() {
				return fmt.Errorf("not lost yet at %s: %v", n.Name, s)
			}
			return nil
		})
	}

	session, err := r.Root.NewSession(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	neighbor, err := session.Mutex("job").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	block := manual.Blocks(t, "scaling.md", "A shard has lost its quorum", 1)[0]
	env := append(r.CLIEnv(profile.ClientPort, r.admin), manual.Path(t, map[string]string{"conclave": launch.Conclave.Path(t)}))
	manual.Run(t, t.TempDir(), env, strings.ReplaceAll(block, "drop 6", fmt.Sprint("drop ", lost.GetShardId())))
	if err := neighbor.Unlock(t.Context()); err != nil {
		t.Errorf("the lock of another namespace: %v", err)
	}
	if all, err := r.Root.Namespaces(t.Context()); err != nil || !all[0].OwnShard || all[0].MaxWrites != 500 {
		t.Errorf("the namespaces: %+v, %v", all, err)
	}
	c := r.client("blue", profile.ReadKeys, profile.WriteKeys)
	if kv, err := c.Get(t.Context(), "k"); err != nil || string(kv.Value) != "v" {
		t.Errorf("after the restore: %v, %v", kv, err)
	}
	if after, err := c.Put(t.Context(), "k", "w"); err != nil || after <= before+1 {
		t.Errorf("revision %d follows %d: %v", after, before, err)
	}
}

// onlyLosing returns all but one of a shard's nodes, such that the other shards keep their quorum without them.
func onlyLosing(t *testing.T, lost *conclavev1.PlacedShard, shards []*conclavev1.PlacedShard) (killed []string) {
	t.Helper()
	without := func(s *conclavev1.PlacedShard, down ...string) (nodes []string) {
		for _, r := range s.GetReplicas() {
			if !slices.Contains(down, r.GetNode()) {
				nodes = append(nodes, r.GetNode())
			}
		}
		return nodes
	}
	for _, survivor := range without(lost) {
		killed := without(lost, survivor)
		if !slices.ContainsFunc(shards, func(s *conclavev1.PlacedShard) bool { return s != lost && len(without(s, killed...)) < 2 }) {
			return killed
		}
	}
	t.Fatalf("shard %d cannot lose its quorum alone: %v", lost.GetShardId(), shards)
	return nil
}
