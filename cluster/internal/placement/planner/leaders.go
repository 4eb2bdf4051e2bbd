package planner

import (
	"fmt"
	"slices"
	"time"
)

// leadAfter is how long a node must be up before it gets leaders.
const leadAfter = 30 * time.Second

// seat is a node in the search for leadership transfers.
type seat struct {
	name  string
	count int
	// leads has the shards whose leader may move, the preferred one first.
	leads []*leadership
	// done is set once no chain from here can even out the counts.
	done bool
	// via is how the search with the number seen has reached this node.
	via  *leadership
	seen int
}

// leadership is a shard whose leader may move.
type leadership struct {
	shard      *shard
	at         *seat
	candidates []*seat
}

// balanceLeaders moves leaders from the node that has most to one that has at least two fewer, until
// there is no such pair. Two nodes may have no shard in common, so it follows chains: A to B, B to C.
func (st *state) balanceLeaders() {
	seats, movable, low := st.seats()
	for search := 1; ; search++ {
		var from *seat
		for _, s := range seats {
			if !s.done && (from == nil || s.count > from.count) {
				from = s
			}
		}
		if from == nil {
			break
		}
		if to := findChain(from, low, search); to != nil {
			shift(from, to)
		}
	}
	for _, l := range movable {
		if s := l.shard; l.at.name != s.Leader {
			reason := fmt.Sprintf("leaders are rebalanced from node %s", s.Leader)
			st.result.Changes = append(st.result.Changes, Change{Kind: Lead, Shard: s.ID, Node: l.at.name, Reason: reason})
		}
	}
}

// seats also returns the highest count that is clearly below the average.
func (st *state) seats() (seats []*seat, movable []*leadership, low int) {
	byName, ready := make(map[string]*seat, len(st.nodes)), 0
	for _, n := range st.nodes {
		if n.Silent == 0 {
			byName[n.Name] = &seat{name: n.Name}
			seats = append(seats, byName[n.Name])
		}
		if n.mayLead() {
			ready++
		}
	}
	for _, s := range st.shards {
		at := byName[s.Leader]
		if at == nil {
			continue
		}
		at.count++
		if s.Pinned || !s.idle() {
			continue
		}
		l := &leadership{shard: s, at: at}
		for _, r := range s.voters {
			if !r.Lost && !r.Quarantined && r.node.mayLead() {
				l.candidates = append(l.candidates, byName[r.Node])
			}
		}
		at.leads, movable = append(at.leads, l), append(movable, l)
	}
	return seats, movable, len(st.shards)/max(ready, 1) - 1
}

func (n *node) mayLead() bool { return n.available() && !n.Unwell && n.Uptime >= leadAfter }

// findChain searches breadth first for a node with at least two leaders fewer than from. If there is
// none, it marks all nodes that it has reached as done.
func findChain(from *seat, low, search int) *seat {
	from.seen = search
	reached := []*seat{from}
	for start := 0; start < len(reached); {
		level := reached[start:]
		start = len(reached)
		var best *seat
		for _, at := range level {
			for _, l := range at.leads {
				for _, to := range l.candidates {
					if to.done || to.seen == search {
						continue
					}
					to.seen, to.via, reached = search, l, append(reached, to)
					if to.count <= from.count-2 && (best == nil || to.count < best.count) {
						best = to
					}
				}
				if best != nil && best.count <= low {
					return best // A later shard might reach an emptier node, but this one needs a leader too.
				}
			}
		}
		if best != nil {
			return best
		}
	}
	for _, s := range reached {
		s.done = true
	}
	return nil
}

// shift moves one leader along each link of the chain that ends at to.
func shift(from, to *seat) {
	from.count--
	to.count++
	for to != from {
		l := to.via
		previous := l.at
		previous.leads = slices.DeleteFunc(previous.leads, func(other *leadership) bool { return other == l })
		// It comes first, because changing a planned transfer costs nothing.
		l.at, to.leads = to, slices.Insert(to.leads, 0, l)
		to = previous
	}
}
