package planner

import (
	"cmp"
	"slices"
)

// state is a View with pointers instead of names, and with the counts that the planned changes lead to.
type state struct {
	view   View
	nodes  []*node
	zones  []*zone
	shards []*shard
	// outage is set if more than a third of the nodes are silent. A partition is then more likely
	// than that many failures, so only lost replicas and those of draining nodes move.
	outage bool
	result Result
}

type zone struct {
	// nodes are those that are available.
	nodes []*node
}

type node struct {
	Node
	zone *zone
	seed uint64
	// load is the number of its data replicas once all moves have finished.
	load int
	// receiving is set while a replica is copied to it.
	receiving bool
	// voters are its voting data replicas.
	voters []*replica
}

type replica struct {
	Replica
	shard *shard
	node  *node
}

type shard struct {
	Shard
	all, voters []*replica
	// busy is set if a replica joins or leaves, or a change is planned.
	busy bool
}

func newState(view View) *state {
	st := &state{view: view}
	zones, nodes, silent := map[string]*zone{}, make(map[string]*node, len(view.Nodes)), 0
	for _, from := range slices.SortedFunc(slices.Values(view.Nodes), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) }) {
		if zones[from.Zone] == nil {
			zones[from.Zone] = &zone{}
			st.zones = append(st.zones, zones[from.Zone])
		}
		n := &node{Node: from, zone: zones[from.Zone], seed: hashName(from.Name)}
		st.nodes, nodes[n.Name] = append(st.nodes, n), n
		if n.available() {
			n.zone.nodes = append(n.zone.nodes, n)
		}
		if n.Silent > 0 {
			silent++
		}
	}
	st.waiveHeadroom()
	st.outage = 3*silent > len(st.nodes)
	for _, from := range view.Shards {
		s := newShard(from, nodes)
		st.shards = append(st.shards, s)
		if !s.System {
			s.count()
		}
	}
	return st
}

func newShard(from Shard, nodes map[string]*node) *shard {
	s := &shard{Shard: from}
	for _, given := range from.Replicas {
		r := &replica{Replica: given, shard: s, node: nodes[given.Node]}
		if r.node == nil {
			r.node, r.Lost = &node{Node: Node{Name: given.Node}, zone: &zone{}}, true
		}
		s.all = append(s.all, r)
		if r.Role == Voting {
			s.voters = append(s.voters, r)
		} else {
			s.busy = true
		}
	}
	return s
}

// count adds the shard's replicas to their nodes.
func (s *shard) count() {
	for _, r := range s.all {
		if r.Lost {
			continue
		}
		switch r.Role {
		case Joining:
			r.node.load++
			// A copy without a leader makes no progress, and must not block the node for other shards.
			r.node.receiving = r.node.receiving || s.working()
		case Voting:
			r.node.voters = append(r.node.voters, r)
			if !slices.ContainsFunc(s.all, func(other *replica) bool { return other.Role == Joining && other.Replaces == r.ID }) {
				r.node.load++
			}
		}
	}
}

// available reports whether the node can get a replica now, if it has capacity.
func (n *node) available() bool { return n.Eligible && n.Silent == 0 }

func (r *replica) responds() bool {
	return !r.Lost && !r.Quarantined && (r.node.Silent == 0 || r.Needed)
}

func (r *replica) leads() bool { return r.shard.Leader == r.Node }

func (s *shard) responding() (count int) {
	for _, r := range s.voters {
		if r.responds() {
			count++
		}
	}
	return count
}

// working reports whether the shard has a leader and a quorum.
func (s *shard) working() bool { return s.Leader != "" && 2*s.responding() > len(s.voters) }

// idle reports whether a change may begin.
func (s *shard) idle() bool { return !s.busy && !s.Creating && s.working() }

func (s *shard) on(n *node) bool {
	return slices.ContainsFunc(s.all, func(r *replica) bool { return r.node == n })
}

// inZone counts the voters in a zone, other than one that may be nil.
func (s *shard) inZone(z *zone, except *replica) (count int) {
	for _, r := range s.voters {
		if r != except && !r.Lost && r.node.zone == z {
			count++
		}
	}
	return count
}

// add plans a replica on a node. It replaces old unless that is nil.
func (st *state) add(s *shard, to *node, old *replica, reason string) {
	change := Change{Kind: Add, Shard: s.ID, Node: to.Name, Reason: reason}
	if old != nil {
		change.Replica = old.ID
		old.uncount()
	}
	to.load++
	to.receiving, s.busy = true, true
	st.result.Changes = append(st.result.Changes, change)
}

func (st *state) retire(r *replica, reason string) {
	r.uncount()
	r.shard.busy = true
	st.result.Changes = append(st.result.Changes, Change{Kind: Retire, Shard: r.shard.ID, Node: r.Node, Replica: r.ID, Reason: reason})
}

func (r *replica) uncount() {
	if !r.Lost {
		r.node.load--
	}
}

func (st *state) block(s *shard, why string) {
	if st.result.Blocked == nil {
		st.result.Blocked = map[uint64]string{}
	}
	st.result.Blocked[s.ID] = why
}

// hashName is FNV-1a.
func hashName(name string) uint64 {
	hash := uint64(14695981039346656037)
	for _, b := range []byte(name) {
		hash = (hash ^ uint64(b)) * 1099511628211
	}
	return hash
}

// tiebreak orders the nodes differently for each shard, so that shards do not all share the same nodes.
func tiebreak(shard uint64, n *node) uint64 {
	x := n.seed + shard*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// falseFirst compares two booleans.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
