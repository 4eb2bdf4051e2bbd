package drill

import (
	"bytes"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// Placement has the procedures that move or recover placed shards.
var Placement = []Drill{
	{Name: "drain", Proves: []string{"D1"}, nodes: 4, run: drainNode},
	{Name: "repair", Proves: []string{"D1"}, nodes: 4, run: repairReplicas},
	{Name: "rescue-shard", Proves: []string{"C4", "R2", "R3"}, nodes: 5, run: rescueShard},
}

// place starts a cluster with placement, and creates the namespace blue in a shard of its own.
func (s *site) place() (blue *conclave.Client, shard uint64) {
	for _, n := range s.Nodes() {
		n.SetFlag("--zone", "zone-"+n.Name())
	}
	s.launch()
	must(s.Place(s.ctx, 3))
	shard = must(s.at(s.Nodes()[0]).CreateNamespaceWith(s.ctx, "blue", conclave.NamespaceOptions{OwnShard: true})).Shard
	s.OK(s.Settled(s.ctx))
	s.OK(s.Healthy(s.ctx))
	return s.dial(conclave.WithNamespace("blue")), shard
}

// replicasOn counts a node's data replicas.
func (s *site) replicasOn(n *rig.Node) (count int) {
	for _, shard := range must(s.root.Placement(s.ctx)).Shards {
		for _, r := range shard.Replicas {
			if r.Node == n.Name() {
				count++
			}
		}
	}
	return count
}

func drainNode(s *site) {
	blue, shard := s.place()
	ctx, keys, hold := s.ctx, s.write(blue, ledger{}), s.hold(blue, time.Minute)
	n := oneOf(s, must(s.Hosts(ctx, shard))...)
	s.writing(blue, keys, func() {
		s.disturbed(s.Nodes(), func() { s.OK(s.retry(func() error { return s.root.DrainMember(ctx, n.Name()) })) })
		s.OK(s.Healthy(ctx))
		added := must(s.root.AddShards(ctx, 1))
		s.await(manual, "the replicas of a drained node", func() any { return s.replicasOn(n) }, 0)
		s.OK(s.Settled(ctx))
		s.Rejected(manual, "a drain of one of the last three nodes", s.root.DrainMember(ctx, s.except(n)[0].Name()), conclave.ErrWrongState)
		s.Rejected(manual, "a drop of a shard in use", s.root.DropShard(ctx, shard), conclave.ErrWrongState)
		s.OK(s.root.DropShard(ctx, added[0]))
		s.OK(s.root.UndrainMember(ctx, n.Name()))
		must(s.root.SetPlacement(ctx, conclave.PlacementChange{Balance: new(true)}))
		s.await(manual, "whether balancing gives the node a replica", func() any { return s.replicasOn(n) > 0 }, true)
		s.OK(s.Healthy(ctx))
		s.OK(s.Settled(ctx))
	})
	s.verify("D1", blue, keys)
	s.Accepted(manual, "the guard of a hold after the moves", s.tryGuard(blue, hold))
}

func repairReplicas(s *site) {
	const repairAfter = 10 * time.Second
	blue, shard := s.place()
	must(s.root.SetPlacement(s.ctx, conclave.PlacementChange{RepairAfter: repairAfter}))
	keys, hosts := s.write(blue, ledger{}), must(s.Hosts(s.ctx, shard))
	lost, began := oneOf(s, hosts...), time.Now()
	s.writing(blue, keys, func() {
		s.crash(lost)
		s.await(manual, "the replicas of a lost node", func() any { return s.replicasOn(lost) }, 0)
		// Peers may have last heard of it one interval of their probes before the crash.
		s.Require(manual, time.Since(began) > repairAfter-6*time.Second, "the repair was complete after %v", time.Since(began))
		s.start(lost)
	})
	// The shard must now survive the loss of a second original replica.
	second := oneOf(s, slices.DeleteFunc(hosts, func(n *rig.Node) bool { return n == lost })...)
	s.crash(second)
	s.verify("D1", blue, s.write(blue, keys))
	s.start(second)
	s.OK(s.Healthy(s.ctx))
	s.OK(s.Settled(s.ctx))
}

func rescueShard(s *site) {
	blue, shard := s.place()
	ctx, keys, hold := s.ctx, s.write(blue, ledger{}), s.hold(blue, time.Minute)
	s.Rejected(manual, "a drop of a shard with a quorum", errOf(s.root.DropLostShard(ctx, shard)), conclave.ErrWrongState)
	// Two of the shard's nodes are lost, and the default shard must keep its quorum.
	hosts, shared := must(s.Hosts(ctx, shard)), must(s.Hosts(ctx, rig.DefaultShard))
	survivor := hosts[slices.IndexFunc(hosts, func(n *rig.Node) bool { return slices.Contains(shared, n) })]
	lost := slices.DeleteFunc(hosts, func(n *rig.Node) bool { return n == survivor })
	s.OK(s.Healthy(ctx))
	s.crash(survivor)
	must(blue.Put(ctx, "ledger/lost", ""))
	last := s.issue(blue)
	s.crash(lost...)
	s.start(survivor)

	via := s.at(oneOf(s, s.except(lost...)...), conclave.WithNamespace("blue"))
	file := s.backup(via, conclave.BackupOptions{Rescue: true})
	s.OK(s.retry(func() error { return errOf(via.DropLostShard(ctx, shard)) }))
	s.OK(s.retry(func() error {
		return errOf(s.at(survivor, conclave.WithNamespace("blue")).RestoreNamespace(ctx, bytes.NewReader(file), defaultBump))
	}))
	s.start(lost...) // they must discard their replicas
	s.OK(s.Healthy(ctx))
	s.OK(s.Settled(ctx))
	restored := s.at(lost[0], conclave.WithNamespace("blue"))
	s.verify(manual, restored, keys)
	s.Rejected("R3", "a guard of the lost shard", s.tryGuard(restored, hold), conclave.ErrGuardFailed)
	s.requireAbove(restored, last)
}
