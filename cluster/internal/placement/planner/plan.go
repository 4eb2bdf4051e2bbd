package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// callOffAfter is how long the node of a joining replica may be silent, unless RepairAfter is shorter.
const callOffAfter = time.Minute

const outageReason = "more than a third of the nodes do not respond"

// Plan returns the changes to begin now. The same view always has the same result. A move that only
// waits for another copy to the same node is in neither Changes nor Blocked.
func Plan(view View) Result {
	st := newState(view)
	if view.Replicas > 0 {
		st.planReplicas()
	}
	if view.Balance {
		st.balanceLeaders()
	}
	return st.result
}

func (st *state) planReplicas() {
	var open []*shard
	shrinking := false
	for _, s := range st.shards {
		switch {
		case s.System || s.Creating:
			continue
		case s.Leader == "":
			st.block(s, "the shard has no leader")
			continue
		case !s.working():
			st.block(s, "the shard has no quorum")
			continue
		case s.busy:
			st.callOff(s)
		default:
			open = append(open, s)
		}
		shrinking = shrinking || len(s.voters) > st.view.Replicas
	}
	// Each step reports whether the shard is its case. Earlier steps get the free nodes first.
	for _, step := range []func(*shard) bool{st.shrink, st.repair, st.drain, st.spread} {
		open = slices.DeleteFunc(open, step)
	}
	// Retiring surplus replicas evens out the counts without a copy, so it finishes first.
	if st.view.Balance && !st.outage && !shrinking {
		st.balanceReplicas(open)
	}
}

// callOff retires a joining replica that cannot become a useful voter.
func (st *state) callOff(s *shard) {
	for _, r := range s.all {
		switch {
		case r.Role != Joining:
		case r.Lost:
			st.retire(r, lostReason(r))
		case r.node.Silent > 0 && r.node.Silent >= min(callOffAfter, st.view.RepairAfter):
			st.retire(r, silentReason(r))
		case r.node.AtLimit: // its other shards reject writes meanwhile
			st.retire(r, fmt.Sprintf("node %s has reached a limit", r.Node))
		case !r.node.Eligible:
			st.retire(r, fmt.Sprintf("node %s no longer accepts replicas", r.Node))
		}
	}
}

// shrink retires one surplus voter. Those that do not respond go first, so the quorum stays.
func (st *state) shrink(s *shard) bool {
	if len(s.voters) <= st.view.Replicas {
		return false
	}
	r := slices.MinFunc(s.voters, func(a, b *replica) int {
		return cmp.Or(falseFirst(b.Lost, a.Lost), falseFirst(a.responds(), b.responds()), falseFirst(b.node.Draining, a.node.Draining), leavesFirst(a, b))
	})
	if st.outage && !slices.ContainsFunc(s.voters, func(r *replica) bool { return r.Lost || r.node.Draining }) {
		st.block(s, outageReason)
	} else {
		st.retire(r, fmt.Sprintf("the shard has more than %d replicas", st.view.Replicas))
	}
	return true
}

// leavesFirst orders the voters of a shard: the most crowded zone first, then the fullest node.
func leavesFirst(a, b *replica) int {
	s := a.shard
	return cmp.Or(cmp.Compare(s.inZone(b.node.zone, nil), s.inZone(a.node.zone, nil)), cmp.Compare(b.node.load, a.node.load),
		falseFirst(a.leads(), b.leads()), cmp.Compare(tiebreak(s.ID, a.node), tiebreak(s.ID, b.node)))
}

// repair replaces a lost or silent voter, or adds a missing one.
func (st *state) repair(s *shard) bool {
	if r := s.voter(func(r *replica) bool { return r.Lost }); r != nil {
		if !st.place(s, r, urgent, lostReason(r)) {
			st.retire(r, lostReason(r)) // Its own node may then get a new one.
		}
		return true
	}
	// A silent node that is draining does not wait: drain has it.
	dead := s.voter(func(r *replica) bool {
		return r.node.Silent > 0 && r.node.Silent >= st.view.RepairAfter && !r.node.Draining
	})
	switch {
	case len(s.voters) < st.view.Replicas && st.hasSpareNode(s):
		reason := fmt.Sprintf("the shard has fewer than %d replicas", st.view.Replicas)
		if st.place(s, nil, urgent, reason) {
			return true
		}
		st.blockMove(s, reason)
	case dead == nil:
	case st.outage:
		st.block(s, outageReason)
	case st.place(s, dead, urgent, silentReason(dead)):
		return true
	default:
		st.blockMove(s, silentReason(dead))
	}
	return false
}

// drain moves a voter off a draining node.
func (st *state) drain(s *shard) bool {
	draining := slices.DeleteFunc(slices.Clone(s.voters), func(r *replica) bool { return !r.node.Draining })
	if len(draining) == 0 {
		return false
	}
	r := slices.MinFunc(draining, func(a, b *replica) int {
		return cmp.Or(falseFirst(b.node.Removing, a.node.Removing), falseFirst(a.responds(), b.responds()))
	})
	reason := fmt.Sprintf("node %s is draining", r.Node)
	if r.node.Removing {
		reason = fmt.Sprintf("node %s is being removed", r.Node)
	}
	delete(st.result.Blocked, s.ID)
	switch {
	case st.place(s, r, patient, reason):
	case !r.node.Removing || st.hasSpareNode(s):
		st.blockMove(s, reason)
	case r.responds() && 2*(s.responding()-1) <= len(s.voters)-1:
		st.block(s, reason+", and the shard would have no quorum without it")
	default:
		st.retire(r, reason)
	}
	return true
}

// spread moves a voter to a zone that has at least two fewer than its own.
func (st *state) spread(s *shard) bool {
	if st.outage || s.responding() < len(s.voters) {
		return true
	}
	r := slices.MinFunc(s.voters, leavesFirst)
	others := s.inZone(r.node.zone, r)
	if others == 0 {
		return false
	}
	to := st.target(s, r, patient, others-1)
	if to != nil && !to.receiving {
		st.add(s, to, r, fmt.Sprintf("zone %q has %d of the replicas", r.node.Zone, others+1))
	}
	return to != nil
}

func (s *shard) voter(match func(*replica) bool) *replica {
	if i := slices.IndexFunc(s.voters, match); i >= 0 {
		return s.voters[i]
	}
	return nil
}

// hasSpareNode reports whether an eligible node has no replica of the shard, available or not.
func (st *state) hasSpareNode(s *shard) bool {
	return slices.ContainsFunc(st.nodes, func(n *node) bool { return n.Eligible && !s.on(n) })
}

func lostReason(r *replica) string { return fmt.Sprintf("the replica on node %s is lost", r.Node) }

func silentReason(r *replica) string {
	if r.node.Unwell {
		return fmt.Sprintf("node %s has stepped aside, or does not respond", r.Node)
	}
	return fmt.Sprintf("node %s does not respond", r.Node)
}
