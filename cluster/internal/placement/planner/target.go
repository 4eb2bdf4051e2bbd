package planner

import (
	"cmp"
	"math"
	"slices"
)

// pace says what a move does if the best node already receives a copy. No move takes a worse zone
// because of that.
type pace bool

const (
	// urgent takes a fuller node.
	urgent pace = true
	// patient waits, because balancing would move the replica a second time.
	patient pace = false
)

// place plans a replica on the best node, unless it must wait for that. It reports whether there is one.
func (st *state) place(s *shard, old *replica, p pace, reason string) bool {
	to := st.target(s, old, p, math.MaxInt)
	if to != nil && !to.receiving {
		st.add(s, to, old, reason)
	}
	return to != nil
}

// target returns the best node for a replica that replaces old, in a zone with at most limit other
// voters. It returns nil if there is none.
func (st *state) target(s *shard, old *replica, p pace, limit int) (best *node) {
	for _, z := range st.zones {
		crowd := s.inZone(z, old)
		if crowd > limit {
			continue
		}
		for _, n := range z.nodes {
			if (best == nil || crowd < limit || p.prefers(s, n, best)) && n.fits(&s.Shard) && !s.on(n) {
				best, limit = n, crowd
			}
		}
	}
	return best
}

func (p pace) prefers(s *shard, a, b *node) bool {
	switch {
	case a.receiving != b.receiving && (p == urgent || a.load == b.load):
		return b.receiving
	case a.load != b.load:
		return a.load < b.load
	}
	return tiebreak(s.ID, a) < tiebreak(s.ID, b)
}

// Founders returns the nodes for one new shard: eligible and responding, in as many zones as
// possible, and with the fewest replicas. Nodes without capacity come last. There are fewer than
// view.Replicas if there are not enough.
func Founders(view View) (names []string) {
	st := newState(view)
	free := slices.DeleteFunc(st.nodes, func(n *node) bool { return !n.available() })
	taken, seed := map[*zone]int{}, uint64(len(view.Shards))
	for range min(view.Replicas, len(free)) {
		best := slices.MinFunc(free, func(a, b *node) int {
			return cmp.Or(falseFirst(b.fits(&Shard{}), a.fits(&Shard{})), cmp.Compare(taken[a.zone], taken[b.zone]), cmp.Compare(a.load, b.load),
				cmp.Compare(tiebreak(seed, a), tiebreak(seed, b)))
		})
		taken[best.zone]++
		names, free = append(names, best.Name), slices.DeleteFunc(free, func(n *node) bool { return n == best })
	}
	return names
}
