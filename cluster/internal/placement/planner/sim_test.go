package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// sim is a cluster that carries out plans. It rejects what system.ChangeShard rejects, and what
// the planner must never propose.
type sim struct {
	View
	t      *testing.T
	label  string
	rand   *rand.Rand
	nodes  map[string]int
	lastID uint64
	// stalls is the probability that a change or a step of the reconciler does not happen in a round.
	stalls float64
	// copies counts the added replicas.
	copies int
	plan   func(View) Result
}

func newSim(t *testing.T, seed uint64, replicas int) *sim {
	return &sim{
		View: View{Replicas: replicas, RepairAfter: 5 * time.Minute, Balance: true},
		t:    t, label: fmt.Sprint("seed ", seed), rand: rand.New(rand.NewPCG(seed, 0)), nodes: map[string]int{}, plan: Plan,
	}
}

func (m *sim) fail(format string, args ...any) {
	m.t.Helper()
	if len(m.Shards) < 20 {
		m.t.Logf("%+v", m.View)
	}
	m.t.Fatalf(m.label+": "+format, args...)
}

func (m *sim) addNodes(count int, zone func(i int) int) {
	for range count {
		i := len(m.Nodes)
		m.Nodes = append(m.Nodes, Node{Name: fmt.Sprint("n", i), Zone: fmt.Sprint("z", zone(i)), Eligible: true, Uptime: time.Hour, FreeBytes: -1})
		m.nodes[m.Nodes[i].Name] = i
	}
}

func (m *sim) addShard(nodes ...string) {
	s := Shard{ID: uint64(len(m.Shards)), Leader: nodes[0]}
	for _, name := range nodes {
		m.lastID++
		s.Replicas = append(s.Replicas, Replica{ID: m.lastID, Node: name, Role: Voting})
	}
	m.Shards = append(m.Shards, s)
}

func (m *sim) node(name string) *Node { return &m.Nodes[m.nodes[name]] }

func (m *sim) responds(r Replica) bool { return !r.Lost && m.node(r.Node).Silent == 0 }

func (m *sim) voters(s *Shard) (all, responding int) {
	for _, r := range s.Replicas {
		if r.Role == Voting {
			all++
			if m.responds(r) {
				responding++
			}
		}
	}
	return all, responding
}

func (m *sim) hasQuorum(s *Shard) bool {
	all, responding := m.voters(s)
	return 2*responding > all
}

func find(s *Shard, match func(Replica) bool) *Replica {
	if i := slices.IndexFunc(s.Replicas, match); i >= 0 {
		return &s.Replicas[i]
	}
	return nil
}

func byID(s *Shard, id uint64) *Replica { return find(s, func(r Replica) bool { return r.ID == id }) }
func onto(s *Shard, node string) *Replica {
	return find(s, func(r Replica) bool { return r.Node == node })
}

// round lets time pass, and reports whether anything was left to do.
func (m *sim) round(d time.Duration) (active bool) {
	for i := range m.Nodes {
		n := &m.Nodes[i]
		n.Uptime += d
		if n.Silent > 0 {
			n.Silent += d
		}
	}
	for i := range m.Shards {
		active = m.reconcile(&m.Shards[i]) || active
	}
	result := m.plan(m.View)
	changed, receiving := map[uint64]bool{}, map[string]bool{}
	for _, c := range result.Changes {
		if changed[c.Shard] || c.Kind == Add && receiving[c.Node] || c.Reason == "" {
			m.fail("%+v is the second change for its shard or node, or has no reason", c)
		}
		changed[c.Shard], receiving[c.Node] = true, receiving[c.Node] || c.Kind == Add
		if m.rand.Float64() >= m.stalls {
			m.apply(&m.Shards[c.Shard], c)
		}
	}
	return active || len(result.Changes) > 0
}

// reconcile elects a leader and advances the replicas. It reports whether one was on its way.
func (m *sim) reconcile(s *Shard) (active bool) {
	if !m.hasQuorum(s) {
		s.Leader = ""
		return false
	}
	if m.rand.Float64() >= m.stalls {
		count := len(s.Replicas)
		s.Replicas = slices.DeleteFunc(s.Replicas, func(r Replica) bool { return r.Role == Leaving })
		active = len(s.Replicas) < count
		if r := find(s, func(r Replica) bool { return r.Role == Joining && m.responds(r) }); r != nil {
			if old := byID(s, r.Replaces); old != nil {
				old.Role = Leaving
			}
			r.Role, r.Replaces = Voting, 0
			if !m.hasQuorum(s) {
				m.fail("shard %d has lost its quorum by a promotion", s.ID)
			}
		}
	}
	mayLead := func(r Replica) bool { return r.Role == Voting && m.responds(r) }
	if r := onto(s, s.Leader); r == nil || !mayLead(*r) {
		s.Leader = find(s, mayLead).Node
	}
	return active || find(s, func(r Replica) bool { return r.Role != Voting }) != nil
}

func (m *sim) apply(s *Shard, c Change) {
	r, valid := byID(s, c.Replica), s.Leader != "" && m.hasQuorum(s)
	moving := find(s, func(r Replica) bool { return r.Role != Voting }) != nil
	switch n := m.node(c.Node); c.Kind {
	case Add:
		valid = valid && !moving && n.Eligible && n.Silent == 0 && n.FreeBytes != 0 && onto(s, c.Node) == nil && (c.Replica == 0 || r != nil)
		m.lastID++
		m.copies++
		s.Replicas = append(s.Replicas, Replica{ID: m.lastID, Node: c.Node, Role: Joining, Replaces: c.Replica})
	case Retire:
		valid = valid && (r.Role == Joining || !moving && m.dispensable(s, r))
		r.Role, r.Replaces = Leaving, 0
	case Lead:
		to := onto(s, c.Node)
		valid = valid && !s.Pinned && to != nil && to.Role == Voting && m.responds(*to) && n.Eligible && n.Uptime >= 30*time.Second
		s.Leader = c.Node
	}
	if !valid || !m.hasQuorum(s) {
		m.fail("%+v is not allowed, or costs the quorum", c)
	}
}

func (m *sim) dispensable(s *Shard, r *Replica) bool {
	eligible := 0
	for _, n := range m.Nodes {
		if n.Eligible {
			eligible++
		}
	}
	all, _ := m.voters(s)
	return all > 1 && (r.Lost || all-1 >= min(m.Replicas, eligible))
}

// settle runs until nothing is left to do, which fails if the planner oscillates.
func (m *sim) settle(limit int) (rounds int) {
	m.t.Helper()
	for m.round(10 * time.Minute) {
		if rounds++; rounds > limit {
			m.fail("not settled after %d rounds: %+v", limit, Plan(m.View))
		}
	}
	return rounds
}

func (m *sim) counts() (replicas, leaders map[string]int) {
	replicas, leaders = map[string]int{}, map[string]int{}
	for _, s := range m.Shards {
		leaders[s.Leader]++
		for _, r := range s.Replicas {
			replicas[r.Node]++
		}
	}
	return replicas, leaders
}

// checkSettled checks a cluster in which all nodes respond and all shards have a quorum.
func (m *sim) checkSettled() {
	m.t.Helper()
	replicas, leaders := m.counts()
	byZone, eligible := map[string][]int{}, 0
	for _, n := range m.Nodes {
		if n.Eligible {
			byZone[n.Zone] = append(byZone[n.Zone], replicas[n.Name])
			eligible++
		} else if replicas[n.Name] > 0 && n.Removing {
			m.fail("node %s is being removed, and keeps replicas", n.Name)
		}
	}
	if eligible < m.Replicas {
		return
	}
	for zone, counts := range byZone {
		if slices.Max(counts)-slices.Min(counts) > 1 {
			m.fail("the nodes of zone %s have %v replicas", zone, counts)
		}
	}
	for _, s := range m.Shards {
		inZone := map[string]int{}
		for _, r := range s.Replicas {
			inZone[m.node(r.Node).Zone]++
			if r.Lost || !m.node(r.Node).Eligible || len(s.Replicas) != m.Replicas {
				m.fail("shard %d has the replicas %+v", s.ID, s.Replicas)
			}
			if !s.Pinned && leaders[s.Leader] > leaders[r.Node]+1 {
				m.fail("shard %d should be led by %s: %v", s.ID, r.Node, leaders)
			}
		}
		for zone, nodes := range byZone {
			for _, most := range inZone {
				if inZone[zone] < len(nodes) && most > inZone[zone]+1 {
					m.fail("shard %d is in the zones %v, and zone %s has a free node", s.ID, inZone, zone)
				}
			}
		}
	}
}
