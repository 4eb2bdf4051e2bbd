package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

// keepReadPending has a ReadIndex pending at a leader with distant followers at all times, until stop is
// called or the test ends.
func (n *node) keepReadPending() (stop func()) {
	ctx, cancel := context.WithCancel(n.rig.t.Context())
	var reading sync.WaitGroup
	replica, _ := cluster.ReplicaOf(n.Cluster, shard)
	reading.Go(func() {
		for pause.For(ctx, farApart/4) {
			reading.Go(func() { // unlike a query, it never shares a ReadIndex
				if err := replica.Works(ctx); err != nil && ctx.Err() == nil {
					n.rig.t.Error(err)
				}
			})
		}
	})
	stop = func() {
		cancel()
		reading.Wait()
	}
	n.rig.t.Cleanup(stop)
	pause.For(ctx, farApart)
	return stop
}

// farApartRig starts distant nodes, of which the first leads.
func farApartRig(t *testing.T, size int) *rig {
	t.Helper()
	r := newRig(t, size, newLinks(farApart).configure, func(c *cluster.Config) { c.ElectionTicks = 200 })
	r.leadAll(r.nodes[0])
	return r
}

// hasMember returns an error unless a replica is in the Raft membership of the default shard.
func (n *node) hasMember(id uint64) error {
	replica, _ := cluster.ReplicaOf(n.Cluster, shard)
	members, err := replica.Members(within(n.rig.t))
	if err == nil && !members.Has(id) {
		err = fmt.Errorf("replica %d is not a member", id)
	}
	return err
}

// joinLate adds a node that misses its first entry, after which the leader waits for a heartbeat response.
func (r *rig) joinLate(name string, learner bool) *node {
	r.t.Helper()
	n := r.join(name)
	added, err := r.nodes[0].AddMember(within(r.t), name, n.PeerURL(), learner)
	if err != nil {
		r.t.Fatal(err)
	}
	testkit.Eventually(r.t, patience, func(context.Context) error { return r.nodes[0].hasMember(added.GetReplicaId()) })
	r.nodes[0].put("k", name)
	n.start()
	n.WaitReady()
	n.wantValue("k", name, api.ReadOptions{})
	return n
}

func TestMemberJoinsUnderReads(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	r := farApartRig(t, 3)
	r.nodes[0].keepReadPending()
	r.joinLate("d", false)
	r.settled(r.nodes[0], "d")
}

func TestLearnerJoinsAndRestartsUnderReads(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	r := farApartRig(t, 3)
	r.nodes[0].keepReadPending()
	learner := r.joinLate("l", true)

	// Without a write, only a heartbeat tells it who leads.
	learner.kill()
	learner.start()
	learner.WaitReady()
	learner.wantValue("k", "l", api.ReadOptions{})
}

// A read that is pending when the last other voter leaves must not withhold heartbeats forever.
func TestLearnerJoinsAfterShrinkingUnderReads(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	r := farApartRig(t, 2)
	stop := r.nodes[0].keepReadPending()
	r.shrink(r.nodes[0], "b")
	stop()
	r.joinLate("l", true)
}

// raftFilter is a connection that fails at the start of Raft's handshake while blocked is set.
type raftFilter struct {
	net.Conn
	blocked *atomic.Bool
}

func (c raftFilter) Write(p []byte) (int, error) {
	if c.blocked.Load() && bytes.HasPrefix(p, []byte("CNCLVR1\n")) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func TestReplicaMovesUnderReads(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	network := newLinks(farApart)
	var blocked atomic.Bool
	r := newPlacedRig(t, 4, network.configure, func(c *cluster.Config) {
		dial := c.Dial
		c.ElectionTicks, c.Dial = 200, func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return raftFilter{conn, &blocked}, nil
		}
	})
	with, without := r.split(shard)
	leader, from, to := with[0], with[1], without[0]
	for id, n := range map[uint64]*node{shard: leader, api.SystemShard: with[2]} {
		testkit.Eventually(t, patience, func(context.Context) error { return n.TransferLeader(within(t), id, n.Config.Name) })
	}
	leader.keepReadPending()

	// The new replica misses its first entry.
	blocked.Store(true)
	network.set(refusing, ways(with[:1], without)...)
	network.set(up, ways(with[:1], without)...)
	if err := leader.Governor().Move(within(t), shard, from.Config.Name, to.Config.Name); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		joining, ok := cluster.ReplicaOf(to.Cluster, shard)
		if !ok {
			return errors.New("the new replica has not started")
		}
		return leader.hasMember(joining.ID())
	})
	leader.put("k", "v")
	blocked.Store(false)
	r.placed()
	to.wantValue("k", "v", api.ReadOptions{})
}
