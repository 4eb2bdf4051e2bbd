package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

// longTimeout is an election timeout that no early election reaches on a busy machine.
const longTimeout = 3 * time.Second

func withLongTimeout(c *cluster.Config) { c.ElectionTicks = uint64(longTimeout / c.Tick) }

// terms returns the term of each shard on each node.
func terms(nodes ...*node) (all []uint64) {
	for _, n := range nodes {
		for _, s := range n.Status().Shards {
			all = append(all, s.Term)
		}
	}
	return all
}

// leadAll makes one node the leader of all shards, and returns when all nodes follow it.
func (r *rig) leadAll(leader *node) {
	r.t.Helper()
	if err := leader.TransferLeader(within(r.t), 0, leader.Config.Name); err != nil {
		r.t.Fatal(err)
	}
	for _, n := range r.nodes {
		n.put("k", "before")
		n.wantValue("k", "before", api.ReadOptions{})
		testkit.Eventually(r.t, patience, func(context.Context) error {
			for _, s := range n.Status().Shards {
				if s.Leader != leader.Config.Name {
					return fmt.Errorf("node %s follows %q in shard %d", n.Config.Name, s.Leader, s.Shard)
				}
			}
			return nil
		})
	}
}

// When the leader's process ends, all shards get a new one before any election timeout: with three and
// five nodes, behind a proxy, and if the follower with the lowest ID lacks entries.
func TestEarlyElection(t *testing.T) {
	testtier.Slow(t)
	for _, size := range []int{3, 5} {
		for _, proxy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d nodes, proxy %t", size, proxy), func(t *testing.T) {
				t.Parallel()
				network := newLinks(0)
				r := newRig(t, size, withLongTimeout, network.configure)
				leader, behind := r.nodes[:1], r.nodes[1:2]
				r.leadAll(leader[0])
				if proxy {
					network.set(refusing, ways(leader, behind)...)
				}
				leader[0].put("k", "last")

				began := time.Now()
				if proxy {
					network.set(closing, ways(r.nodes, leader)...)
				}
				leader[0].kill()
				for _, n := range r.nodes[1:] {
					n.wantValue("k", "last", api.ReadOptions{})
					n.put(n.Config.Name, "after")
				}
				if _, err := behind[0].CreateNamespace(within(t), "after", api.NamespaceOptions{}); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(began); took > longTimeout*3/4 {
					t.Errorf("the failover took %v with an election timeout of %v", took, longTimeout)
				}
			})
		}
	}
}

// An election that fails leaves all replicas without a leader. The best one still campaigns early.
func TestEarlyElectionAfterFailedElection(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	network := newLinks(0)
	r := newRig(t, 3, withLongTimeout, network.configure)
	leader, behind, ahead := r.nodes[0], r.nodes[1], r.nodes[2]
	r.leadAll(leader)
	network.set(refusing, ways(r.nodes[:1], r.nodes[1:2])...)
	leader.put("k", "last")
	testkit.Eventually(t, patience, func(context.Context) error {
		cluster.Campaign(behind.Cluster, shard) // skipped while entries are unapplied
		for _, s := range ahead.Status().Shards {
			if s.Shard == shard && s.Leader == "" {
				return nil
			}
		}
		return errors.New("the follower that lacks an entry has not deposed the leader")
	})

	began := time.Now()
	leader.kill()
	behind.wantValue("k", "last", api.ReadOptions{})
	if took := time.Since(began); took > longTimeout*3/4 {
		t.Errorf("the failover took %v with an election timeout of %v", took, longTimeout)
	}
}

// Failed links that leave the leader with a quorum, in either direction, start no election.
func TestHealthyLeaderIsNotDeposed(t *testing.T) {
	testtier.Slow(t)
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			network := newLinks(0)
			r := newRig(t, size, withLongTimeout, network.configure)
			leader, followers := r.nodes[:1], r.nodes[1:]
			minority, rest := followers[:size/2], followers[size/2:]
			r.leadAll(leader[0])
			before := terms(r.nodes...)
			both := func(a, b []*node) []direction { return slices.Concat(ways(a, b), ways(b, a)) }

			for _, fault := range []struct {
				name  string
				state linkState
				ways  []direction
				times int
			}{
				{"a firewall rejects a minority", refusing, both(leader, minority), 1},
				{"the leader's proxy restarts", refusing, ways(followers, leader), 1},
				{"the leader's proxy has no backend", closing, ways(followers, leader), 1},
				{"the followers' proxies restart", refusing, ways(r.nodes, followers), 1},
				{"all proxies restart", refusing, ways(r.nodes, r.nodes), 1},
				{"the leader cannot connect", refusing, ways(leader, followers), 1},
				{"the leader's connections close and it is silent", silent, both(leader, followers), 1},
				{"links to a minority flap", closing, both(leader, rest), 20},
			} {
				for range fault.times {
					network.set(fault.state, fault.ways...)
					pause.For(t.Context(), 300*time.Millisecond/time.Duration(fault.times))
					network.set(up, fault.ways...)
					pause.For(t.Context(), 20*time.Millisecond)
				}
				for _, n := range r.nodes { // until all are connected again
					n.put("k", fault.name)
					n.wantValue("k", fault.name, api.ReadOptions{})
				}
				if after := terms(r.nodes...); !slices.Equal(before, after) {
					t.Fatalf("%s: the terms changed from %v to %v", fault.name, before, after)
				}
			}
		})
	}
}
