package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// grow adds a node and waits until it votes.
func (r *rig) grow(name string) *node {
	r.t.Helper()
	n := r.join(name)
	if _, err := r.nodes[0].AddMember(within(r.t), name, n.PeerURL(), false); err != nil {
		r.t.Fatal(err)
	}
	n.start()
	n.WaitReady()
	r.settled(r.nodes[0], name)
	return n
}

// settled waits until a node is a member that votes.
func (r *rig) settled(from *node, name string) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, m := range from.Status().Members {
			if m.GetName() == name && m.GetStage() == logv1.Node_STAGE_UNSPECIFIED && !m.GetLearner() {
				return nil
			}
		}
		return fmt.Errorf("node %s does not vote yet: %v", name, from.Status().Members)
	})
}

// shrink removes a node, and waits until it ends with a sentence.
func (r *rig) shrink(from *node, name string) {
	r.t.Helper()
	if err := from.RemoveMember(within(r.t), name); err != nil {
		r.t.Fatal(err)
	}
	n := r.node(name)
	select {
	case err := <-n.Fatal:
		wantSentence(r.t, err, "was removed", "conclave member add "+name)
	case <-within(r.t).Done():
		r.t.Fatalf("node %s was not told that it is removed", name)
	}
	n.stop()
	r.nodes = slices.DeleteFunc(r.nodes, func(other *node) bool { return other == n })
}

// load writes through all nodes of a changing cluster until it is stopped.
type load struct {
	nodes atomic.Pointer[[]*node]
	stop  atomic.Bool
	done  sync.WaitGroup
	sent  atomic.Int64
}

// write begins the load. Each client increments its own key with one request at a time; a
// request that a node could not serve is sent again through the next node.
func (r *rig) write(clients int) *load {
	l := &load{}
	l.use(r.nodes)
	for client := range clients {
		l.done.Go(func() {
			for seq := uint64(1); !l.stop.Load(); seq++ {
				cmd := withID(putCommand(fmt.Sprint("client", client), fmt.Sprint(seq)), fmt.Sprint("client", client), seq)
				for try := client; ; try++ {
					nodes := *l.nodes.Load()
					result, err := nodes[try%len(nodes)].Propose(within(r.t), shard, cmd)
					if err == nil && result.GetRefusal() == nil {
						break
					}
					if !errors.Is(err, api.ErrStopped) && !errors.Is(err, api.ErrOutcomeUnknown) {
						r.t.Errorf("client %d, request %d: %v %v", client, seq, err, result.GetRefusal())
						return
					}
				}
				l.sent.Add(1)
			}
		})
	}
	return l
}

func (l *load) use(nodes []*node) {
	now := slices.Clone(nodes)
	l.nodes.Store(&now)
}

// A cluster grows from one node to five and shrinks to one while clients write through all of
// its nodes. No acknowledged write is lost, and none is applied twice. Promises D1, D5
func TestFromOneNodeToFiveAndBack(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 1)
	l := r.write(4)
	for _, name := range []string{"b", "c", "d", "e"} {
		r.grow(name)
		l.use(r.nodes)
	}
	index, hashes, err := r.nodes[4].Hash(within(t), shard)
	if err != nil || len(hashes) != 5 {
		t.Fatalf("hashes at %d: %v, %v", index, hashes, err)
	}
	for _, h := range hashes {
		if h.Err != nil || h.Hash != hashes[0].Hash {
			t.Errorf("hashes at %d: %v", index, hashes)
		}
	}
	// The first one goes, too, and the leader of all shards.
	for _, name := range []string{"a", "c", "b", "d"} {
		if name == "c" {
			if err := r.node("e").TransferLeader(within(t), 0, "c"); err != nil {
				t.Fatal(err)
			}
		}
		l.use(slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.Config.Name == name }))
		r.shrink(r.node("e"), name)
	}
	l.stop.Store(true)
	l.done.Wait()

	last := r.nodes[0]
	for pass := range 2 {
		written := int64(0)
		for client := range 4 {
			kv := last.get(fmt.Sprint("client", client), api.ReadOptions{})
			if string(kv.GetValue()) != fmt.Sprint(kv.GetVersion()) {
				t.Errorf("client %d: value %s has version %d", client, kv.GetValue(), kv.GetVersion())
			}
			written += kv.GetVersion()
		}
		if written != l.sent.Load() {
			t.Errorf("%d writes are there, %d were acknowledged", written, l.sent.Load())
		}
		if pass == 0 {
			last.stop()
			last.start()
			last.WaitReady()
		}
	}
}

// A read through the first node of a grown cluster sees what was written through others, also
// when the node is cut off. Promise D2
func TestFirstNodeIsNotAloneAnyMore(t *testing.T) {
	testtier.Full(t)
	w := newNetwork()
	r := newRig(t, 1, w.configure)
	first := r.nodes[0]
	first.put("k", "v1")
	for _, name := range []string{"b", "c"} {
		n := r.join(name)
		w.configure(&n.Config)
		if _, err := first.AddMember(within(t), name, n.PeerURL(), false); err != nil {
			t.Fatal(err)
		}
		n.start()
		n.WaitReady()
		r.settled(first, name)
	}
	if err := first.TransferLeader(within(t), 0, "a"); err != nil {
		t.Fatal(err)
	}
	w.isolate("a")
	err := api.ErrOutcomeUnknown // as of what is on its way to a at that moment
	for until := within(t); errors.Is(err, api.ErrOutcomeUnknown) && until.Err() == nil; {
		_, err = r.nodes[1].Propose(until, shard, putCommand("k", "v2"))
	}
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := timeLimit(t, patience/100)
	defer cancel()
	if answer, err := first.Query(ctx, shard, api.ReadOptions{}, rangeQuery("k")); err == nil {
		t.Errorf("the first node answers from the past: %v", answer)
	}
	w.heal()
	first.wantValue("k", "v2", api.ReadOptions{})
}

// A removed node does not come back, neither with its old directory nor with an empty one, and
// whatever its flags say. Promise S2
func TestRemovedNodeStaysOut(t *testing.T) {
	testtier.Slow(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	r.nodes[0].put("k", "v")
	gone := r.nodes[2]
	gone.stop()
	if err := r.nodes[0].RemoveMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	if err := r.nodes[1].RemoveMember(within(t), "c"); err != nil {
		t.Errorf("removed again: %v", err)
	}
	gone.start()
	select {
	case err := <-gone.Fatal:
		wantSentence(t, err, "was removed", "conclave member add c")
	case <-within(t).Done():
		t.Fatal("the removed node was not told")
	}
	gone.stop()
	if err := os.RemoveAll(gone.Config.Dir); err != nil {
		t.Fatal(err)
	}
	wantSentence(t, gone.TryStart(), "was removed", "conclave member add c")

	// It comes back only as another node.
	gone.Config.JoinExisting = true
	node, err := r.nodes[0].AddMember(within(t), "c", gone.PeerURL(), false)
	if err != nil || node.GetReplicaId() != 4 || node.GetGeneration() != 2 {
		t.Fatalf("added again: %v, %v", node, err)
	}
	gone.start()
	gone.WaitReady()
	gone.wantValue("k", "v", api.ReadOptions{})
}

// Changes that could leave no majority are refused, and say why.
func TestUnsafeChangesOfMembers(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a, c := r.nodes[0], r.nodes[2]
	c.stop()
	err := a.RemoveMember(within(t), "b")
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, err)
	wantSentence(t, err, `node "b" cannot be removed`, `first start, repair or replace c`)
	wantRefusal(t, logv1.Reason_REASON_NODE_NOT_FOUND, a.RemoveMember(within(t), "nobody"))
	wantRefusal(t, logv1.Reason_REASON_NODE_NOT_FOUND, a.PromoteMember(within(t), "nobody"))
	if _, err := a.AddMember(within(t), "#7", "http://127.0.0.1:1", false); err == nil {
		t.Error("a node has a provisional name")
	}
	if _, err := a.AddMember(within(t), "d", "127.0.0.1:1", false); err == nil {
		t.Error("a node has no URL")
	}

	// The dead one may go, and then one of two. The last one stays.
	if err := a.RemoveMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.AddMember(within(t), "d", "http://127.0.0.1:1", true); err != nil {
		t.Fatal(err)
	}
	wantSentence(t, a.PromoteMember(within(t), "d"), `"d" has not caught up`)
	if err := a.RemoveMember(within(t), "d"); err != nil {
		t.Fatal(err)
	}
	if err := a.RemoveMember(within(t), "b"); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, a.RemoveMember(within(t), "a"))
	a.put("k", "v")
}

// A learner has all data and no vote. It gets one when it is promoted, and keeps it through
// restarts, with and without a snapshot in between. Promise D1
func TestLearnerIsPromoted(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 1, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 50, 10 })
	a := r.nodes[0]
	b := r.join("b")
	if _, err := a.AddMember(within(t), "b", b.PeerURL(), true); err != nil {
		t.Fatal(err)
	}
	fill := func(value string) {
		for i := range 100 {
			a.put(numbered("k", i), value)
		}
	}
	fill("v1")
	b.start()
	b.WaitReady()
	b.wantValue("k0099", "v1", api.ReadOptions{})
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, a.TransferLeader(within(t), 0, "b"))

	b.kill()
	a.put("k", "without the learner")
	b.start()
	b.WaitReady()
	if err := a.PromoteMember(within(t), "b"); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"v2", "v3"} {
		b.kill()
		b.start()
		b.WaitReady()
		fill(value) // the second start has a snapshot with its vote
	}
	if err := b.TransferLeader(within(t), 0, "b"); err != nil {
		t.Fatal(err)
	}
	if err := b.RemoveMember(within(t), "a"); err != nil {
		t.Fatal(err)
	}
	b.put("k", "alone")
	b.stop()
	b.start()
	b.WaitReady()
	b.wantValue("k", "alone", api.ReadOptions{})
	b.wantValue("k0099", "v3", api.ReadOptions{})
}

// A change of members goes on when the node dies that has just made a step of it, after each
// step. Promise D1
func TestMembersChangeWhileLeadersDie(t *testing.T) {
	testtier.Slow(t)
	steps := make(chan string, 100)
	r := newRig(t, 3, func(c *cluster.Config) {
		c.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, msg string) {
			if strings.HasPrefix(msg, "membership changed") {
				steps <- c.Name
			}
		}))
	})
	original := slices.Clone(r.nodes)
	d := r.join("d")
	d.Config.Log = inprocess.Log()

	// insist asks the nodes in turn until an order is carried out, and has each node that makes
	// a step of it killed and started again.
	kills := 0
	insist := func(order func(*cluster.Cluster) error) {
		t.Helper()
		var restarting sync.Mutex // guards the Cluster of each node
		done := make(chan struct{})
		go func() {
			defer close(done)
			for try := 0; try < 100; try++ {
				restarting.Lock()
				now := original[try%3].Cluster
				restarting.Unlock()
				if order(now) == nil {
					return
				}
			}
		}()
		for running := true; running; {
			select {
			case name := <-steps:
				kills++
				restarting.Lock()
				r.node(name).kill()
				r.node(name).start()
				restarting.Unlock()
			case <-done:
				running = false
			}
		}
	}
	insist(func(c *cluster.Cluster) error { return second(c.AddMember(within(t), "d", d.PeerURL(), true)) })
	d.start()
	insist(func(c *cluster.Cluster) error { return c.PromoteMember(within(t), "d") })
	d.WaitReady()
	d.put("k", "v")
	insist(func(c *cluster.Cluster) error { return c.RemoveMember(within(t), "d") })
	if kills < 6 {
		t.Errorf("only %d steps were disturbed", kills)
	}
	for _, n := range original {
		n.WaitReady()
		n.wantValue("k", "v", api.ReadOptions{})
	}
	testkit.Eventually(t, patience, func(context.Context) error { // the node may still have to hear that d is out
		_, hashes, err := original[0].Hash(within(t), 1)
		if err != nil || len(hashes) != 3 || hashes[0].Hash == "" || hashes[0].Hash != hashes[1].Hash || hashes[0].Hash != hashes[2].Hash {
			return fmt.Errorf("hashes of the system shard: %v, %v", hashes, err)
		}
		return nil
	})
}
