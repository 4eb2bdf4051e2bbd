package cluster_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine"
)

// wantAside waits until some nodes know that exactly one node is aside, or none if n is nil. A busy machine can make any node slow.
func wantAside(t *testing.T, nodes []*node, n *node, why condition.Condition) {
	t.Helper()
	want := map[string]condition.Condition{}
	if n != nil {
		want[n.Config.Name] = why
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		for _, observer := range nodes {
			got := observer.Conditions()
			if maps.DeleteFunc(got, func(_ string, c condition.Condition) bool { return c.Slow() }); !maps.Equal(got, want) {
				return fmt.Errorf("%s reports %v", observer.Config.Name, got)
			}
		}
		return nil
	})
}

// Guarantee N1: one full disk stops no write, and the node keeps its reserve. It limits the writes while the
// quorum needs it (S5), and catches up once it has room.
func TestFullNodeStepsAside(t *testing.T) {
	testtier.Slow(t)
	free, watch := watched("a", "b", "c")
	for _, disk := range free {
		disk.Store(4 * least)
	}
	r := newRig(t, 3, watch)
	full := r.leader(r.nodes[0], shard)
	rest := r.others(full)
	free[full.Config.Name].Store(least / 2)
	wantAside(t, r.nodes, full, condition.LowDisk)
	r.wantShort()
	testkit.Eventually(t, patience, func(context.Context) error {
		if !full.Stale(shard) {
			return errors.New("the full node still replicates")
		}
		return nil
	})
	rest[0].put("k", "2")
	if err := rest[0].TransferLeader(within(t), shard, full.Config.Name); err == nil {
		t.Error("a node that is aside became the leader")
	}

	rest[1].kill()
	r.nodes = []*node{full, rest[0]}
	r.wantShort(full.Config.Name)
	full.wantValue("k", "2", api.ReadOptions{})
	if _, err := rest[0].Propose(within(t), shard, putCommand("k", "3")); !errors.Is(err, api.ErrNoSpace) {
		t.Errorf("while the quorum needs the full node: %v", err)
	}
	free[full.Config.Name].Store(4 * least)
	r.wantShort()
	wantAside(t, r.nodes, nil, condition.Well)
	full.put("k", "4")
}

// Guarantee N1: a full node has missed more entries than its disk holds, and the quorum needs it. It returns
// with a snapshot. If that does not fit either, it reports how much space it lacks.
func TestFullNodeCatchesUpWithinItsSpace(t *testing.T) {
	testtier.Slow(t)
	const space, entries = 16 << 20, 80
	for name, stored := range map[string]bool{"small state": false, "large state": true} {
		t.Run(name, func(t *testing.T) {
			free, watch := watched("a", "b", "c")
			for _, disk := range free {
				disk.Store(4 * least)
			}
			r := newRig(t, 3, watch)
			well, failing, full := r.nodes[0], r.nodes[1], r.nodes[2]
			free["c"].Store(space)
			wantAside(t, r.nodes, full, condition.LowDisk)
			report := func(check func(*peerv1.StatusResponse) bool) (status *peerv1.StatusResponse) {
				testkit.Eventually(t, patience, func(ctx context.Context) error {
					members := well.MembersView(ctx)
					if status = members[slices.IndexFunc(members, func(m cluster.Member) bool { return m.Node.GetName() == "c" })].Status; !check(status) {
						return fmt.Errorf("the full node reports %v", status.GetFitness())
					}
					return nil
				})
				return status
			}
			report(func(s *peerv1.StatusResponse) bool {
				return slices.ContainsFunc(s.GetShards(), (*peerv1.ShardStatus).GetStale)
			})
			for i := range entries {
				cmd, random := putCommand(numbered("k", i), ""), make([]byte, 256<<10)
				if testkit.Value(rand.Read(random))(t); stored {
					cmd.GetPut().Value = random
				} else {
					cmd.Body = &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: random}}
				}
				testkit.Value(well.Propose(within(t), shard, cmd))(t)
			}
			well.put("k", "last")
			failing.kill()
			if stored {
				free["c"].Add(report(func(s *peerv1.StatusResponse) bool {
					return api.Active(s) && s.GetFitness().GetMissingBytes() > 0
				}).GetFitness().GetMissingBytes())
			}
			full.wantValue("k", "last", api.ReadOptions{})
		})
	}
}

// Guarantees N1 and N2: a leader that cannot apply notices that, hands over, and returns by itself.
func TestHungNodeStepsAside(t *testing.T) {
	testtier.Slow(t)
	machine := &stalling{stalled: make(chan struct{}), resume: make(chan struct{})}
	r := newRig(t, 3, func(c *cluster.Config) {
		if c.Name != "c" {
			return
		}
		c.NewMachine = func(m cluster.MachineConfig) cluster.Machine {
			if m.Shard != shard {
				return newMachine(m)
			}
			machine.Machine = newMachine(m).(*statemachine.Machine)
			return machine
		}
	})
	hung, rest := r.nodes[2], r.nodes[:2]
	testkit.Must(t, hung.TransferLeader(within(t), 0, "c"))
	ctx, resume := context.WithCancel(t.Context())
	defer resume()
	context.AfterFunc(ctx, func() { close(machine.resume) })
	go func() { _, _ = hung.Propose(ctx, shard, putCommand("stall", "")) }()
	<-machine.stalled
	wantAside(t, r.nodes, hung, condition.Stale)
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return second(rest[0].Propose(ctx, shard, putCommand("k", "v")))
	})
	if !hung.Stale(shard) || rest[0].Stale(shard) {
		t.Errorf("stale: %t at the hung node, and %t at another", hung.Stale(shard), rest[0].Stale(shard))
	}
	resume()
	wantAside(t, r.nodes, nil, condition.Well)
	hung.wantValue("k", "v", api.ReadOptions{})
}

// Guarantee N3.
func TestLearnerDoesNotLimitTheVoters(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 1)
	learner := r.join("b")
	learner.Config.StateMemory = 1
	testkit.Value(r.nodes[0].AddMember(within(t), "b", learner.PeerURL(), true))(t)
	r.startAll(learner)
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		for _, m := range r.nodes[0].MembersView(ctx) {
			if m.Status.GetMemoryPressure() != 0 {
				return nil
			}
		}
		return errors.New("the learner has not reported its limit")
	})
	for _, cmd := range growing() {
		if _, err := r.nodes[0].Propose(within(t), shard, cmd); err != nil {
			t.Errorf("%T: %v", cmd.GetBody(), err)
		}
	}
}
