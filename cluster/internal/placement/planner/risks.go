package planner

import (
	"cmp"
	"math"
)

// Risks are the failures that a cluster would not withstand.
type Risks struct {
	// Zones has, for each shard that would not survive the loss of a zone, that zone. It is empty if all
	// nodes are in one zone.
	Zones map[uint64]string
	// Losses has what would follow if a node were lost or drained, by node.
	Losses map[string]Loss
}

// Loss is the result of moving all replicas off a node.
type Loss struct {
	// Lacking names what the other nodes have too little of; it is empty if they can take the replicas.
	Lacking string
	// ZoneCritical counts the shards that would no longer survive the loss of a zone.
	ZoneCritical int
}

// Assess returns the risks of a cluster.
func Assess(view View) Risks {
	st := newState(view)
	risks := Risks{Zones: map[uint64]string{}, Losses: map[string]Loss{}}
	for _, s := range st.shards {
		if n := st.criticalZone(s, nil, nil); n != nil && !st.shrinking(s) {
			risks.Zones[s.ID] = n.Zone
		}
	}
	for _, n := range st.nodes {
		if view.Replicas > 0 && n.available() {
			risks.Losses[n.Name] = st.lose(n)
		}
	}
	return risks
}

// shrinking reports whether a shard has voters that are about to leave without a replacement.
func (st *state) shrinking(s *shard) bool {
	return !s.System && st.view.Replicas > 0 && len(s.voters) > st.view.Replicas
}

// criticalZone returns a node of a zone without which a shard has no quorum, or nil. If old is not nil, it
// assumes that this voter has moved to another node.
func (st *state) criticalZone(s *shard, old *replica, to *node) *node {
	for _, r := range s.voters {
		count := s.inZone(r.node.zone, old)
		if to != nil && to.zone == r.node.zone {
			count++
		}
		if len(st.zones) > 1 && 2*count >= len(s.voters) {
			return r.node
		}
	}
	return nil
}

// lose places the replicas of a node as a drain would, and then restores the other nodes.
func (st *state) lose(n *node) (loss Loss) {
	for _, r := range n.voters {
		s := r.shard
		if st.shrinking(s) || s.busy { // its final nodes are not known yet
			if st.lastOfThreeZones(n) {
				loss.ZoneCritical++
			}
			continue
		}
		to := st.target(s, r, patient, math.MaxInt)
		if to == nil {
			loss.Lacking = cmp.Or(loss.Lacking, st.shortage(s))
			continue
		}
		if st.criticalZone(s, nil, nil) == nil && st.criticalZone(s, r, to) != nil {
			loss.ZoneCritical++
		}
		defer func(before node) { *to = before }(*to)
		to.Reserve(s.Bytes, s.MemoryBytes)
		to.load++
	}
	return loss
}

// lastOfThreeZones reports whether only two zones have an available node without this one.
func (st *state) lastOfThreeZones(n *node) bool {
	usable := 0
	for _, z := range st.zones {
		usable += min(1, len(z.nodes))
	}
	return usable == 3 && len(n.zone.nodes) == 1
}
