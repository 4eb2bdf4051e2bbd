package drill

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// fullMinimum is over a quarter of the disk, and under a third.
const fullMinimum = "560MiB"

// command is what an operator does while one node has failed. It undoes what it has changed.
type command struct {
	name string
	run  func(ctx context.Context, c *conclave.Client, failed, other *rig.Node) error
}

// outcome is what an operator sees of a command.
type outcome struct {
	succeeds  bool
	tolerates int
}

func (s *site) commonCommands() []command {
	return []command{
		{"move-leader to the node", func(ctx context.Context, c *conclave.Client, failed, _ *rig.Node) error {
			return c.MoveLeader(ctx, failed.Name(), 1)
		}},
		{"move-leader to another", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
			return c.MoveLeader(ctx, other.Name(), 1)
		}},
		{"member add and remove", func(ctx context.Context, c *conclave.Client, _, _ *rig.Node) error {
			if _, err := c.AddMember(ctx, "spare", "http://10.0.9.9:7401"); err != nil {
				return err
			}
			return s.retry(func() error { return c.RemoveMember(s.ctx, "spare") })
		}},
		{"member update", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
			return c.UpdateMember(ctx, other.Name(), other.PeerURL())
		}},
		{"member replace", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
			return errOf(c.ReplaceMember(ctx, other.Name()))
		}},
		{"namespace create, set and delete", func(ctx context.Context, c *conclave.Client, _, _ *rig.Node) error {
			return s.useNamespace(ctx, c, conclave.NamespaceOptions{})
		}},
		{"snapshot restore", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
			name, file := fmt.Sprint("ns", s.rand.Uint32()), s.backup(c, conclave.BackupOptions{})
			if _, err := s.at(other, conclave.WithNamespace(name)).RestoreNamespace(ctx, bytes.NewReader(file), defaultBump); err != nil {
				return err
			}
			must(c.ProtectNamespace(ctx, name, false))
			return c.DeleteNamespace(ctx, name)
		}},
		{"endpoint hash", func(ctx context.Context, c *conclave.Client, _, _ *rig.Node) error {
			ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
			defer cancel()
			began := time.Now()
			if err := errOf(c.CompareHashes(ctx)); err != nil || time.Since(began) < 15*time.Second {
				return err
			}
			return context.DeadlineExceeded
		}},
	}
}

func (s *site) useNamespace(ctx context.Context, c *conclave.Client, opts conclave.NamespaceOptions) error {
	name := fmt.Sprint("ns", s.rand.Uint32())
	if _, err := c.CreateNamespaceWith(ctx, name, opts); err != nil {
		return err
	}
	must(c.ProtectNamespace(ctx, name, false))
	must(s.dial(conclave.WithNamespace(name)).Put(ctx, "k", ""))
	return c.DeleteNamespace(ctx, name)
}

func asideOfThree(s *site) {
	s.launch("--min-free-space", fullMinimum)
	remove := command{"member remove", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
		return c.RemoveMember(ctx, other.Name())
	}}
	s.compareWithStopped(append(s.commonCommands(), remove))
}

func asideOfFive(s *site) {
	for _, n := range s.Nodes() {
		n.SetFlag("--min-free-space", fullMinimum)
	}
	_, shard := s.place()
	must(s.root.SetPlacement(s.ctx, conclave.PlacementChange{RepairAfter: 20 * time.Second, Balance: new(true)}))
	// emptied waits until a node has no replica, and no shard lacks one.
	emptied := func(n *rig.Node) error {
		return s.retry(func() error {
			if slices.ContainsFunc(must(s.root.Placement(s.ctx)).Shards, func(p conclave.PlacedShard) bool { return len(p.Replicas) != 3 }) || s.replicasOn(n) > 0 {
				return fmt.Errorf("%s still has replicas", n.Name())
			}
			return nil
		})
	}
	s.compareWithStopped(append([]command{
		{"automatic repair", func(_ context.Context, _ *conclave.Client, failed, _ *rig.Node) error { return emptied(failed) }},
		{"namespace create --own-shard", func(ctx context.Context, c *conclave.Client, failed, _ *rig.Node) error {
			defer func() { s.Equal("N1", "the new replicas on a failed node", s.replicasOn(failed), 0) }()
			return s.useNamespace(ctx, c, conclave.NamespaceOptions{OwnShard: true})
		}},
		{"shard add and drop", func(ctx context.Context, c *conclave.Client, failed, _ *rig.Node) error {
			added, err := c.AddShards(ctx, 1)
			if err != nil {
				return err
			}
			s.Equal("N1", "the new replicas on a failed node", s.replicasOn(failed), 0)
			return s.retry(func() error { return c.DropShard(s.ctx, added[0]) })
		}},
		{"shard move to the node", func(ctx context.Context, c *conclave.Client, failed, _ *rig.Node) error {
			return c.MoveShard(ctx, shard, s.holders(shard)[0], failed.Name())
		}},
		{"member drain", func(ctx context.Context, c *conclave.Client, _, other *rig.Node) error {
			if err := c.DrainMember(ctx, other.Name()); err != nil {
				return err
			}
			defer func() { s.OK(c.UndrainMember(s.ctx, other.Name())) }()
			return emptied(other)
		}},
	}, s.commonCommands()...))
}

// compareWithStopped runs commands while a node is stopped, and again while it is full and while it hangs.
func (s *site) compareWithStopped(commands []command) {
	failed := oneOf(s, s.Nodes()...)
	other := oneOf(s, s.except(failed)...)
	via := s.at(oneOf(s, s.except(failed, other)...))
	s.root = via
	during := func(begin func() (cure func())) (outcomes []outcome) {
		s.await(manual, "whether the node has replicas", func() any { return s.replicasOn(failed) > 0 }, true)
		cure, stop := begin(), s.keepWriting()
		s.sleep(2 * givesWayWithin)
		for _, c := range commands {
			ctx, cancel := context.WithTimeout(s.ctx, 30*time.Second)
			err := c.run(ctx, via, failed, other)
			cancel()
			s.sleep(5 * time.Second)
			s.Accepted("N1", "a put after "+c.name, errOf(via.Put(s.ctx, "k", "")))
			outcomes = append(outcomes, outcome{err == nil, must(via.ClusterView(s.ctx)).ToleratedFailures})
		}
		stop()
		cure()
		s.await(manual, "the warnings about the node", func() any { return s.conditionOf(via, failed) }, "")
		s.OK(s.Healthy(s.ctx))
		return outcomes
	}
	stopped := during(func() func() {
		s.crash(failed)
		return func() { s.start(failed) }
	})
	compare := func(fault string, outcomes []outcome) {
		for i, c := range commands {
			s.Require("N1", outcomes[i] == stopped[i], "%s: %+v beside a %s node, and %+v beside a stopped one", c.name, outcomes[i], fault, stopped[i])
		}
	}
	compare("full", during(func() func() {
		failed.Disk().(rig.SimulatedDisk).Crowd()
		return func() { s.OK(failed.Disk().Free()) }
	}))
	compare("hung", during(func() func() {
		cure := s.delaySyncs(failed, time.Hour)
		return func() {
			s.OK(cure())
			s.crash(failed)
			s.start(failed)
		}
	}))
}

// holders names the nodes with a replica of a shard. Unlike Hosts, it does not ask the first node, which may have failed.
func (s *site) holders(shard uint64) (names []string) {
	for _, placed := range must(s.root.Placement(s.ctx)).Shards {
		for _, r := range placed.Replicas {
			if placed.Shard == shard {
				names = append(names, r.Node)
			}
		}
	}
	return names
}

func (s *site) conditionOf(via *conclave.Client, n *rig.Node) string {
	members := must(via.ClusterView(s.ctx)).Members
	return members[slices.IndexFunc(members, func(m conclave.MemberView) bool { return m.Name == n.Name() })].Condition
}

// returnOfFullNode lets a full node miss several compactions of the log and restart, before the quorum needs it.
func returnOfFullNode(s *site) {
	s.launch("--min-free-space", fullMinimum, "--snapshot-count", "100")
	full := oneOf(s, s.Nodes()...)
	others := s.except(full)
	via := s.at(others[0])
	disk := full.Disk().(rig.SimulatedDisk)
	disk.Crowd()
	s.await("N1", "the condition of a full node", func() any { return s.conditionOf(via, full) }, "low_disk")
	s.crash(full) // the leader keeps no entries for it now
	for range 500 {
		s.OK(s.retry(func() error { return errOf(via.Put(s.ctx, "k", "")) }))
	}
	s.OK(full.Start(s.ctx))
	s.sleep(givesWayWithin)
	s.Equal("N1", "the condition of a full node after its restart", s.conditionOf(via, full), "low_disk")
	s.crash(others[1])
	s.sleep(2 * givesWayWithin)
	s.Accepted("N1", "a read after a second failure", errOf(via.Get(s.ctx, "k")))
	s.OK(full.Disk().Free())
	s.start(others[1])
}

// fullNodeInPlacedShards fails two nodes of a shard: one is full, and the other stops or is full too. Only
// the shards that they share may reject writes, and those keep their quorum.
func fullNodeInPlacedShards(s *site) {
	for _, n := range s.Nodes() {
		n.SetFlag("--min-free-space", fullMinimum)
	}
	blue, shard := s.place()
	names := map[uint64]string{shard: "blue"}
	for i := range 5 {
		name := fmt.Sprint("ns", i)
		names[must(s.root.CreateNamespaceWith(s.ctx, name, conclave.NamespaceOptions{OwnShard: true})).Shard] = name
	}
	s.OK(s.Settled(s.ctx))
	for _, id := range slices.Sorted(maps.Keys(names)) {
		must(s.dial(conclave.WithNamespace(names[id])).Put(s.ctx, "k", ""))
	}
	hosts := must(s.Hosts(s.ctx, shard))
	full := oneOf(s, hosts...)
	second := oneOf(s, slices.DeleteFunc(hosts, func(n *rig.Node) bool { return n == full })...)
	via := oneOf(s, s.except(full, second)...)
	s.root = s.at(via)
	hold := s.hold(blue, time.Minute)
	check := func(fault string) {
		s.sleep(2 * givesWayWithin)
		for _, id := range slices.Sorted(maps.Keys(names)) {
			c, hosts := s.at(via, conclave.WithNamespace(names[id])), s.holders(id)
			if err := errOf(c.Put(s.ctx, "k", "")); slices.Contains(hosts, full.Name()) && slices.Contains(hosts, second.Name()) {
				s.Rejected("S5", "a put in a shard that needs a full node, beside "+fault, err, conclave.ErrNoSpace)
				s.Accepted("N1", "a read in that shard", errOf(c.Get(s.ctx, "k")))
			} else {
				s.Accepted("N1", "a put in a shard that needs no full node, beside "+fault, err)
			}
		}
		s.Accepted("N1", "a new namespace beside "+fault, s.useNamespace(s.ctx, s.root, conclave.NamespaceOptions{OwnShard: true}))
	}
	full.Disk().(rig.SimulatedDisk).Crowd()
	s.sleep(givesWayWithin)
	s.crash(second)
	check("a stopped one")
	s.start(second)
	s.sleep(givesWayWithin)
	second.Disk().(rig.SimulatedDisk).Crowd()
	check("another full one")
	s.OK(full.Disk().Free())
	s.OK(second.Disk().Free())
	s.sleep(givesWayWithin) // Healthy would also wait for the shard that was just dropped
	s.OK(s.Healthy(s.ctx))
	s.Accepted("N1", "a write under a hold from before the faults", s.tryGuard(blue, hold))
}
