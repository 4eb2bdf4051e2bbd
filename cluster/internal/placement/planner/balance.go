package planner

import (
	"cmp"
	"fmt"
	"slices"
)

// balancer evens out the numbers of replicas. Each move lowers the sum of their squares and makes no
// shard's zones worse, so the moves come to an end.
type balancer struct {
	*state
	movable map[*shard]bool
	// loads has the sum of the loads of each zone's available nodes.
	loads map[*zone]int
	// closed has the nodes of which no replica may go to a zone.
	closed map[crossing]bool
}

type crossing struct {
	from *node
	to   *zone
}

// balanceReplicas gives each node that has few replicas one from the fullest node possible.
func (st *state) balanceReplicas(movable []*shard) {
	b := balancer{st, make(map[*shard]bool, len(movable)), map[*zone]int{}, map[crossing]bool{}}
	for _, s := range movable {
		b.movable[s] = true
	}
	var targets []*node
	for _, z := range st.zones {
		targets = append(targets, z.nodes...)
		for _, n := range z.nodes {
			b.loads[z] += n.load
		}
	}
	fullestFirst := func(a, b *node) int { return cmp.Compare(b.load, a.load) }
	slices.SortStableFunc(targets, fullestFirst)
	sources := slices.Clone(targets)
	for _, to := range slices.Backward(targets) {
		if to.receiving || b.excess(to) > 0 {
			continue
		}
		if r := b.replicaFor(to, sources); r != nil {
			st.add(r.shard, to, r, fmt.Sprintf("node %s has more replicas than node %s", r.Node, to.Name))
			b.loads[to.zone]++
			b.loads[r.node.zone]--
			slices.SortStableFunc(sources, fullestFirst)
		}
	}
}

// excess is positive if a node has more replicas than the average of its zone, and negative if it has
// fewer. Replicas move only toward the average: any other move would be undone later.
func (b *balancer) excess(n *node) int { return n.load*len(n.zone.nodes) - b.loads[n.zone] }

func (b *balancer) replicaFor(to *node, sources []*node) *replica {
	for _, from := range sources {
		if from.load < to.load+2 {
			break
		}
		if b.excess(from) < 0 || b.closed[crossing{from, to.zone}] {
			continue
		}
		if r := b.pick(from, to); r != nil {
			return r
		}
	}
	return nil
}

// pick returns a replica that may move between two nodes, a follower if possible.
func (b *balancer) pick(from, to *node) (best *replica) {
	closed := true
	for _, r := range from.voters {
		s := r.shard
		if s.busy || s.inZone(to.zone, r) > s.inZone(from.zone, r) || !b.movable[s] || s.Pinned && r.leads() {
			continue
		}
		closed = false
		if s.on(to) || !to.fits(&s.Shard) {
			continue
		}
		if best == nil || cmp.Or(falseFirst(r.leads(), best.leads()), cmp.Compare(tiebreak(s.ID, to), tiebreak(best.shard.ID, to))) < 0 {
			best = r
		}
	}
	b.closed[crossing{from, to.zone}] = closed
	return best
}
