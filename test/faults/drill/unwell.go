package drill

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// Unwell has the drills that check a cluster while one of its nodes is slow, full or hung.
var Unwell = []Drill{
	{Name: "slow-node", Proves: []string{"N1"}, nodes: 3, run: slowNode},
	{Name: "full-node", Proves: []string{"N1"}, nodes: 3, run: fullNode},
	{Name: "hung-node", Proves: []string{"N2"}, nodes: 3, run: hungNode},
	{Name: "aside-of-three", Proves: []string{"N1"}, nodes: 3, run: asideOfThree},
	{Name: "aside-of-five", Proves: []string{"N1"}, nodes: 5, run: asideOfFive},
	{Name: "full-node-returns", Proves: []string{"N1"}, nodes: 3, run: returnOfFullNode},
	{Name: "full-node-and-placement", Proves: []string{"N1", "S5"}, nodes: 5, run: fullNodeInPlacedShards},
	{Name: "crowded-queues", Proves: []string{"N1", "Q5", "S6", "S8", "Q23", "Q24"}, nodes: 3, run: crowdedQueues},
}

// givesWayWithin is the time of guarantee N1.
const givesWayWithin = 10 * time.Second

func slowNode(s *site) {
	s.launch()
	n := must(s.Leader(s.ctx))
	s.whileUnwell(n, "slow_disk", func() func() error { return s.delaySyncs(n, 500*time.Millisecond) })
}

func fullNode(s *site) {
	s.launch("--min-free-space", fullMinimum)
	n := oneOf(s, s.Nodes()...)
	s.whileUnwell(n, "low_disk", func() func() error {
		n.Disk().(rig.SimulatedDisk).Crowd()
		return n.Disk().Free
	})
}

// whileUnwell checks writes and the status during a fault, and that a hold survives the failure of a second node.
func (s *site) whileUnwell(n *rig.Node, condition string, begin func() (cure func() error)) {
	hold, healthy := s.hold(s.root, time.Minute), s.medianPut()
	cure := begin()
	stop := s.keepWriting()
	s.sleep(givesWayWithin)
	stop()
	took := s.medianPut()
	// The nodes' distance makes a put through a follower take twice as long.
	s.Require("N1", took < 3*healthy+50*time.Millisecond, "a put takes %v beside a node with %s, and took %v before", took, condition, healthy)
	got := s.conditionOf(s.root, n)
	// A disk this slow can also keep a replica from confirming that it is current, which takes precedence.
	s.Require("N1", got == condition || condition == "slow_disk" && (got == "unconfirmed" || got == "stale"), "the condition of %s is %q, want %q", n.Name(), got, condition)

	second := oneOf(s, s.except(n)...)
	s.crash(second)
	s.sleep(80 * time.Second) // the hold needs renewals
	s.OK(cure())
	s.start(second)
	s.await(manual, "the result of a put", func() any { return errOf(s.root.Put(s.ctx, "k", "")) }, nil)
	s.Accepted("N1", "the guard of a hold after a second failure", s.tryGuard(s.root, hold))
}

// hungNode cuts off a follower whose disk hangs. It still knows its leader, and cannot learn that the others are well.
func hungNode(s *site) {
	s.launch()
	s.sleep(5 * time.Second)
	n := must(s.Leader(s.ctx))
	others, watcher := s.except(n), s.dial()
	writer := s.at(others[0])
	for range 20 { // a frequent writer moves to the leader
		must(watcher.Put(s.ctx, "k", ""))
	}
	first := must(watcher.Put(s.ctx, "k", "first"))
	ctx, cancel := context.WithTimeout(s.ctx, 2*givesWayWithin)
	defer cancel()
	var cure func() error
	for event, err := range watcher.Watch(ctx, "k", conclave.FromRevision(first)) {
		if err != nil || event.KV.String() == "last" {
			break
		}
		if cure != nil {
			continue
		}
		s.OK(s.retry(func() error { return writer.MoveLeader(s.ctx, others[0].Name(), 0) }))
		cure = s.delaySyncs(n, 3*givesWayWithin)
		s.OK(s.retry(func() error { return errOf(writer.Put(s.ctx, "k", "hangs")) }))
		s.sleep(100 * time.Millisecond)
		s.linkTo(n, link.Rule{Cut: true})
		s.OK(s.retry(func() error { return errOf(writer.Put(s.ctx, "k", "last")) }))
	}
	s.Require("N2", cure != nil && ctx.Err() == nil, "a watch at a hung node has stayed silent")
	s.OK(cure())
	s.OK(s.Network().Clear())
	s.sleep(3 * givesWayWithin)
}

func (s *site) delaySyncs(n *rig.Node, delay time.Duration) (cure func() error) {
	return must(n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"fsync", "fdatasync"}, Delay: delay})).Stop
}

// keepWriting makes a light load, whose failures do not count.
func (s *site) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause.For(ctx, 100*time.Millisecond) {
			_, _ = s.root.Put(ctx, "load", "")
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// medianPut fails the drill if a put does.
func (s *site) medianPut() time.Duration {
	times := make([]time.Duration, 15)
	for i := range times {
		began := time.Now()
		must(s.root.Put(s.ctx, "k", ""))
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2]
}
