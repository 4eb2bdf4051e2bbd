package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Every node serves every request, and a read through any node sees what was
// acknowledged through any other. Promise D2
func TestAnyNodeServes(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3) // the smoke test of make test
	for i := range 30 {
		r.nodes[i%3].put("k", fmt.Sprint(i))
		r.nodes[(i+1)%3].wantValue("k", fmt.Sprint(i), api.ReadOptions{})
	}
	last := r.nodes[0].put("k", "last")
	for _, n := range r.nodes {
		n.wantValue("k", "last", api.ReadOptions{Serializable: true, MinIndex: last.GetIndex()})
	}
}

// A node that does not lead knows the client URLs of the leader.
func TestLeaderURLs(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	leader := r.leader(r.nodes[0], shard)
	for _, n := range r.nodes {
		want := leader.Config.ClientURLs
		if n == leader {
			want = nil
		}
		testkit.Eventually(t, patience, func(context.Context) error {
			if got := n.LeaderURLs(shard); !cmp.Equal(got, want) {
				return fmt.Errorf("node %s says %q, want %q", n.Config.Name, got, want)
			}
			return nil
		})
	}
	if got := leader.LeaderURLs(99); got != nil {
		t.Errorf("a shard that does not exist has %q", got)
	}
}

// Concurrent commands through all nodes are all applied, once each, and the
// replicas agree on the result.
func TestConcurrentCommands(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	var writers sync.WaitGroup
	for i := range 300 {
		writers.Go(func() { r.nodes[i%3].put("k", "v") })
	}
	writers.Wait()
	if v := r.nodes[0].get("k", api.ReadOptions{}).GetVersion(); v != 300 {
		t.Errorf("version %d after 300 puts", v)
	}
	index, hashes, err := r.nodes[0].Hash(within(t), shard)
	if err != nil || len(hashes) != 3 {
		t.Fatalf("hashes at %d: %+v, %v", index, hashes, err)
	}
	for _, h := range hashes {
		if h.Err != nil || h.Hash == "" || h.Hash != hashes[0].Hash {
			t.Errorf("hashes at %d: %+v", index, hashes)
		}
	}
}

// When the leader dies, commands with request IDs take effect exactly once, through any
// node. Promises D1, D5
func TestLeaderDies(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	leader := r.leader(r.nodes[0], shard)
	rest := r.others(leader)

	const clients, each = 8, 50
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	for client := range clients {
		writers.Go(func() {
			for seq := range each {
				cmd := withID(putCommand("k", "v"), fmt.Sprint("client", client), uint64(seq+1))
				if acknowledged.Add(1) == clients*each/3 {
					leader.kill()
				}
				result, err := rest[client%2].Propose(within(t), shard, cmd)
				if err != nil || result.GetRefusal() != nil {
					t.Errorf("client %d, request %d: %v %v", client, seq, err, result.GetRefusal())
					return
				}
			}
		})
	}
	writers.Wait()
	if v := rest[0].get("k", api.ReadOptions{}).GetVersion(); v != clients*each {
		t.Errorf("version %d after %d puts", v, clients*each)
	}

	leader.start()
	leader.WaitReady()
	if v := leader.get("k", api.ReadOptions{}).GetVersion(); v != clients*each {
		t.Errorf("version %d on the node that came back", v)
	}
}

// A renewal has no request ID, but a follower forwards it again if the leader dies before its response.
func TestRenewalsSurviveTheLeader(t *testing.T) {
	testtier.Slow(t)
	const lease, clients, each = 7, 8, 20
	r := newRig(t, 3)
	leader := r.leader(r.nodes[0], shard)
	follower := r.others(leader)[0]
	grant(t, follower, lease, time.Hour)
	var sent atomic.Int64
	var renewers sync.WaitGroup
	for client := range clients {
		renewers.Go(func() {
			for range each {
				if sent.Add(1) == clients*each/3 {
					leader.kill()
				}
				result, err := follower.Propose(within(t), shard, &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_RenewLease{
					RenewLease: &logv1.RenewLease{LeaseId: lease, Routine: client%2 == 0},
				}})
				if err != nil || result.GetRefusal() != nil {
					t.Errorf("a renewal of client %d returned %v, %v", client, result, err)
					return
				}
			}
		})
	}
	renewers.Wait()
}

// A leader that stops gracefully hands over first, so that the other nodes hardly
// notice, and its own callers get ErrStopped.
func TestStopHandsOver(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	leader := r.leader(r.nodes[0], shard)
	rest := r.others(leader)
	for _, n := range rest { // they would wait for 20 s at least before an election
		n.stop()
		n.Config.ElectionTicks = 4000
		n.start()
		n.WaitReady()
	}
	leader.stop()
	began := time.Now()
	rest[0].put("k", "v")
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("the next write took %v, with an election timeout of 20 s", took)
	}
	if _, err := leader.Propose(within(t), shard, putCommand("k", "w")); !errors.Is(err, api.ErrStopped) {
		t.Errorf("propose on a stopped node: %v", err)
	}
}

// Commands through the other nodes succeed while a leader stops gracefully, also those
// without a request ID, which cannot be retried if their outcome is unknown.
func TestStopFailsNoCommand(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	leader := r.leader(r.nodes[0], shard)
	rest := r.others(leader)
	var before, writers sync.WaitGroup
	over := make(chan struct{})
	before.Add(8)
	for i := range 8 {
		writers.Go(func() {
			for n := 0; ; n++ {
				if _, err := rest[i%2].Propose(within(t), shard, putCommand(fmt.Sprint("k", i), "v")); err != nil {
					t.Errorf("a command fails: %v", err)
				}
				if n == 20 {
					before.Done()
				}
				select {
				case <-over:
					return
				default:
				}
			}
		})
	}
	before.Wait()
	leader.stop()
	rest[0].put("k", "v")
	close(over)
	writers.Wait()
}

// Leadership can be transferred, and all nodes see it.
func TestTransferLeader(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	for _, to := range r.nodes {
		if err := r.nodes[0].TransferLeader(within(t), 0, to.Config.Name); err != nil {
			t.Fatal(err)
		}
		for _, s := range []uint64{1, 2, 4} {
			if leader := r.leader(r.nodes[0], s); leader != to {
				t.Errorf("shard %d is led by %s, want %s", s, leader.Config.Name, to.Config.Name)
			}
		}
		r.nodes[1].put("k", to.Config.Name)
	}
	wantRefusal(t, logv1.Reason_REASON_NODE_NOT_FOUND, r.nodes[0].TransferLeader(within(t), 0, "nobody"))
}

// Without a majority nothing is acknowledged, and calls fail in time.
func TestNoMajority(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	n := r.nodes[0]
	for _, other := range r.others(n) {
		other.kill()
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		if n.Healthy() == nil || n.Status().Shards[1].Leader != "" {
			return errors.New("still healthy without a majority")
		}
		return nil
	})
	ctx, cancel := timeLimit(t, 200*time.Millisecond)
	defer cancel()
	if _, err := n.Propose(ctx, shard, putCommand("k", "v")); !errors.Is(err, api.ErrNoLeader) {
		t.Errorf("propose without a majority: %v", err)
	}
	if _, err := n.Query(ctx, shard, api.ReadOptions{}, rangeQuery("k")); !errors.Is(err, api.ErrUnavailable) {
		t.Errorf("query without a majority: %v", err)
	}
	if _, err := n.Query(within(t), shard, api.ReadOptions{Serializable: true}, rangeQuery("k")); err != nil {
		t.Errorf("serializable query without a majority: %v", err)
	}
}

// All nodes are on record with their addresses, and Members shows which ones answer.
func TestMembers(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	r.nodes[2].kill()
	members, err := r.nodes[0].Members(within(t))
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]bool)
	for _, m := range members {
		got[m.Node.GetName()] = m.Reachable
	}
	want := map[string]bool{"a": true, "b": true, "c": false}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("reachable members (-want +got):\n%s", diff)
	}
}

// While the leadership moves, commands without a request ID are also applied exactly
// once: those that a leader could not get applied are retried. Promise T2
func TestLeadershipWanders(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	stop := make(chan struct{})
	var count atomic.Int64
	var writers sync.WaitGroup
	for i := range 12 {
		writers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				r.nodes[i%3].put("k", "v")
				count.Add(1)
			}
		})
	}
	for i := range 9 {
		if err := r.nodes[0].TransferLeader(within(t), shard, r.nodes[i%3].Config.Name); err != nil {
			t.Error(err)
		}
	}
	close(stop)
	writers.Wait()
	if v := r.nodes[0].get("k", api.ReadOptions{}).GetVersion(); v != count.Load() {
		t.Errorf("version %d after %d puts", v, count.Load())
	}
}
