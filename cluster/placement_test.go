package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Promise D4. Every node writes, reads and watches while replicas move among them. CONCLAVE_TEST_MOVES
// sets the number of moves.
func TestMovesUnderLoad(t *testing.T) {
	testtier.Slow(t)
	r := newPlacedRig(t, 4, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 50, 10 })
	ctx, stop := context.WithCancel(t.Context())
	var writers, watchers sync.WaitGroup
	defer watchers.Wait()
	defer writers.Wait()
	defer stop()
	first := r.nodes[0].put("start", "").GetRevision()
	longest := make([]time.Duration, len(r.nodes))
	for i, n := range r.nodes {
		w, err := n.Watch(within(t), shard, feed.WatchRequest{Namespace: namespace, Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: first + 1})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		watchers.Go(func() { watchUntilEnd(t, n, w, first) })
		writers.Go(func() { longest[i] = writeAndRead(ctx, t, n) })
	}
	for i := range countFromEnv("CONCLAVE_TEST_MOVES", 8) {
		with, without := r.split(shard)
		from := with[i%3]
		if i%2 == 0 {
			from = r.leader(r.nodes[0], shard)
		}
		r.move(shard, from, without[0])
	}
	stop()
	writers.Wait()
	r.nodes[0].put("end", "")
	ended := make(chan struct{})
	go func() { watchers.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-within(t).Done():
		t.Error("a watch has not received the last change")
	}
	r.nodes[0].sameReplicas(shard)
	t.Logf("longest write and read: %v", slices.Max(longest))
}

// watchUntilEnd checks that a watch gets each revision once, up to the key "end".
func watchUntilEnd(t *testing.T, n *node, w *feed.Watcher, last int64) {
	for {
		batch, err := w.Next(t.Context())
		if err != nil {
			t.Errorf("the watch on %s ended after revision %d: %v", n.Config.Name, last, err)
			return
		}
		for _, event := range batch.Events {
			if last++; event.GetKv().GetModRevision() != last {
				t.Errorf("the watch on %s got revision %d, want %d", n.Config.Name, event.GetKv().GetModRevision(), last)
				return
			}
			if string(event.GetKv().GetKey()) == "end" {
				return
			}
		}
	}
}

// writeAndRead checks that no call fails, and that a serializable read is never older than the read
// before it. It returns the longest time of one round.
func writeAndRead(ctx context.Context, t *testing.T, n *node) (longest time.Duration) {
	name := n.Config.Name
	for i := uint64(1); pause.For(ctx, 5*time.Millisecond); i++ {
		began, value := time.Now(), fmt.Sprint(i)
		// Without a request ID, as from etcd's clients, an unknown outcome cannot be retried.
		if result, err := n.Propose(t.Context(), shard, putCommand(name, value)); err != nil || result.GetRefusal() != nil {
			t.Errorf("put through %s: %v %v", name, err, result.GetRefusal())
			break
		}
		for _, serializable := range []bool{false, true} {
			answer, err := n.Query(t.Context(), shard, api.ReadOptions{Serializable: serializable}, rangeQuery(name))
			if kvs := answer.GetRange().GetKvs(); err != nil || len(kvs) != 1 || string(kvs[0].GetValue()) != value {
				t.Errorf("get through %s (serializable: %v): %v, %v; want %s", name, serializable, answer, err, value)
				return longest
			}
		}
		longest = max(longest, time.Since(began))
	}
	return longest
}

// Promise A2. A node without a replica denies until it has read the shard, and then knows the floor
// of what it has read.
func TestFloorTravelsWithRemoteData(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	with, without := r.split(shard)
	outside := without[0]
	outside.kill()
	outside.start()
	outside.WaitReady()
	for _, cmd := range []*logv1.Command{
		{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "root", Roles: []string{"root"}}}},
		{Body: &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: []byte("key")}}},
	} {
		if err := with[0].Tables().ChangeRights(within(t), cmd); err != nil {
			t.Fatal(err)
		}
	}
	if floor := outside.Floor(shard); floor < with[0].Floor(api.SystemShard) {
		t.Errorf("before any read, the floor is %d", floor)
	}
	w, err := outside.Watch(within(t), shard, feed.WatchRequest{Namespace: namespace, Key: []byte("k")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	revoke := func(through *node) uint64 {
		if err := through.Tables().ChangeRights(within(t), &logv1.Command{Body: &logv1.Command_RevokeTokens{RevokeTokens: &logv1.RevokeTokens{Name: "root"}}}); err != nil {
			t.Fatal(err)
		}
		return through.Floor(api.SystemShard)
	}
	floor, put := revoke(with[0]), putCommand("k", "v")
	put.Rights = floor
	if result, err := with[0].Propose(within(t), shard, put); err != nil || result.GetRefusal() != nil {
		t.Fatal(result, err)
	}
	if _, err := w.Next(within(t)); err != nil || outside.Floor(shard) != floor {
		t.Errorf("after an event, the floor is %d, want %d: %v", outside.Floor(shard), floor, err)
	}

	// A revocation through that node reaches the shard, and a new shard begins with it.
	revoke(outside)
	for _, id := range []uint64{shard, outside.ownShard("new")} {
		if result, err := with[0].Propose(within(t), id, put); result.GetRefusal().GetReason() != logv1.Reason_REASON_STALE_RIGHTS {
			t.Errorf("shard %d accepts revoked permissions: %v, %v", id, result, err)
		}
	}
}

func TestGrowDrainAndRemove(t *testing.T) {
	testtier.Slow(t)
	r := newPlacedRig(t, 3, func(c *cluster.Config) { c.DataShards = 4 })
	a := r.nodes[0]
	a.put("k", "v")
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, a.Governor().Drain(within(t), "b", false))
	d := r.join("d")
	if _, err := a.AddMember(within(t), "d", d.PeerURL(), false); err != nil {
		t.Fatal(err)
	}
	r.startAll(d)
	d.wantValue("k", "v", api.ReadOptions{})
	if r.placed(); d.HasReplica(shard) {
		t.Error("a new node has a replica although balancing is off")
	}

	wantReplicas := func(want ...int) {
		t.Helper()
		testkit.Eventually(t, patience, func(context.Context) error {
			var have []int
			for _, n := range a.Governor().Placement().Nodes {
				have = append(have, n.Replicas)
			}
			if !slices.Equal(have, want) {
				return fmt.Errorf("the nodes have %v replicas, want %v", have, want)
			}
			return nil
		})
	}
	r.place(api.PlacementChange{Balance: new(true)})
	wantReplicas(3, 3, 3, 3)
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, a.Governor().Move(within(t), shard, "a", "d"))
	if err := a.Governor().Drain(within(t), "b", false); err != nil {
		t.Fatal(err)
	}
	wantReplicas(4, 0, 4, 4)
	if err := a.Governor().Drain(within(t), "b", true); err != nil {
		t.Fatal(err)
	}
	wantReplicas(3, 3, 3, 3)
	if err := a.RemoveMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	r.placed(r.others(r.node("c"))...)
	d.wantValue("k", "v", api.ReadOptions{})
	d.sameReplicas(shard)
}

func TestRepairAndReturn(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	r.place(api.PlacementChange{RepairAfter: 100 * time.Millisecond})
	r.nodes[0].put("k", "1")
	dead := r.leader(r.nodes[0], shard)
	dead.kill()
	alive := r.others(dead)
	testkit.Eventually(t, patience, func(context.Context) error {
		if row := alive[0].row(shard); hosts(row, dead) {
			return fmt.Errorf("not repaired: %+v", row)
		}
		return nil
	})
	r.placed(alive...)
	alive[0].put("k", "2")
	r.startAll(dead) // with replicas that were removed meanwhile
	r.placed()
	dead.wantValue("k", "2", api.ReadOptions{})
}

func TestReplacePlacedNode(t *testing.T) {
	testtier.Slow(t)
	r := newPlacedRig(t, 3)
	a, c := r.nodes[0], r.nodes[2]
	a.put("k", "v")
	c.kill()
	testkit.Eventually(t, patience, func(context.Context) error { return second(a.ReplaceMember(within(t), "c")) })
	if err := os.RemoveAll(c.Config.Dir); err != nil {
		t.Fatal(err)
	}
	c.Config.JoinExisting = true
	r.startAll(c)
	r.placed()
	c.wantValue("k", "v", api.ReadOptions{})
	c.sameReplicas(shard)
}

// Each party of a move is killed at another point of it, and the move completes.
func TestKillsDuringMoves(t *testing.T) {
	testtier.Slow(t)
	r := newPlacedRig(t, 4)
	for i := range countFromEnv("CONCLAVE_TEST_KILLS", 6) {
		r.nodes[0].putIn("default", "k", fmt.Sprint(i))
		with, without := r.split(shard)
		from, to := with[i%3], without[0]
		victim := []*node{from, to, r.leader(from, shard), r.leader(from, api.SystemShard)}[i%4]
		if err := from.Governor().Move(within(t), shard, from.Config.Name, to.Config.Name); err != nil {
			t.Fatal(err)
		}
		pause.For(t.Context(), rand.N(200*time.Millisecond))
		victim.kill()
		r.startAll(victim)
		testkit.Eventually(t, patience, func(context.Context) error {
			if row := r.nodes[0].row(shard); hosts(row, from) || !hosts(row, to) {
				return fmt.Errorf("after a kill of %s: %+v", victim.Config.Name, row)
			}
			return nil
		})
		r.placed()
		from.wantValue("k", fmt.Sprint(i), api.ReadOptions{})
	}
	r.nodes[0].sameReplicas(shard)
}

// CONCLAVE_TEST_SHARDS sets the number of shards.
func TestOwnShardsLeaveNothingBehind(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	cycle := func(i int) {
		n, name := r.nodes[i%4], numbered("own", i)
		id := n.ownShard(name)
		var watchers []*feed.Watcher
		for _, other := range r.nodes {
			other.putIn(name, other.Config.Name, "v")
			ns, _ := other.Namespace(within(t), name)
			w, err := other.Watch(within(t), id, feed.WatchRequest{Namespace: ns.ID, Key: []byte("k")})
			if err != nil {
				t.Fatal(err)
			}
			watchers = append(watchers, w)
		}
		if err := n.Tables().DeleteNamespace(within(t), name); err != nil {
			t.Fatal(err)
		}
		for _, w := range watchers {
			if _, err := w.Next(within(t)); !errors.Is(err, feed.ErrNamespaceDropped) {
				t.Errorf("a watch of a deleted shard ended with %v", err)
			}
			w.Close()
		}
		wantRefusal(t, logv1.Reason_REASON_NAMESPACE_NOT_FOUND, second(n.Propose(within(t), id, putCommand("k", "v"))))
	}
	cycle(0)
	r.placed()
	goroutines, files, count := shardGoroutines(), openStateFiles(), countFromEnv("CONCLAVE_TEST_SHARDS", 6)
	for i := range count {
		cycle(i + 1)
	}
	r.placed()
	testkit.Eventually(t, patience, func(context.Context) error {
		if now := shardGoroutines(); now > goroutines || now == 0 {
			return fmt.Errorf("%d goroutines, %d before", now, goroutines)
		}
		if now := openStateFiles(); now > files {
			return fmt.Errorf("%d open state files, %d before", now, files)
		}
		return nil
	})
	if shards := r.nodes[0].Governor().Placement().Shards; len(shards) != 2 {
		t.Errorf("the table has %d shards", len(shards))
	}
}

// openStateFiles counts this process's descriptors in the state directories of data shards, also deleted
// ones. It returns 0 except on Linux.
func openStateFiles() (count int) {
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); strings.Contains(target, "/sm/") && !strings.Contains(target, "/sm/1-") {
			count++
		}
	}
	return count
}

// shardGoroutines counts the goroutines of replicas, their stores and routes. Those of connections
// and read streams between nodes do not count, because they begin when two nodes first need them.
func shardGoroutines() (count int) {
	stacks := make([]byte, 8<<20)
	ofShard := regexp.MustCompile(`cluster/(leader|internal/(replica|reader))\.|pebble/v2\.\(\*cleanupManager\)`)
	for stack := range bytes.SplitSeq(stacks[:runtime.Stack(stacks, true)], []byte("\n\n")) {
		if ofShard.Match(bytes.ReplaceAll(stack, []byte("reader.(*Server).Read("), nil)) {
			count++
		}
	}
	return count
}

func TestAddAndDropShards(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	a := r.nodes[0]
	r.place(api.PlacementChange{Replicas: 3, DryRun: true})
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, second(a.Governor().AddShards(within(t), 1)))
	r.place(api.PlacementChange{Replicas: 3})
	ids, err := a.Governor().AddShards(within(t), 2)
	if err != nil || !slices.Equal(ids, []uint64{6, 8}) {
		t.Fatal(ids, err)
	}
	if _, err := a.Governor().Drop(within(t), 4, api.DropOptions{}); err != nil {
		t.Fatal(err)
	}
	if ns, err := a.CreateNamespace(within(t), "blue", api.NamespaceOptions{}); ns.GetShardId() != 6 {
		t.Fatal(ns, err)
	}
	for _, lost := range []bool{false, true} {
		wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, second(a.Governor().Drop(within(t), 6, api.DropOptions{Lost: lost})))
	}
	r.placed()
	r.nodes[1].putIn("blue", "k", "v")
}
