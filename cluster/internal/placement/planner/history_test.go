package planner

import (
	"slices"
	"testing"
	"time"
)

func TestRandomHistories(t *testing.T) {
	histories := uint64(10_000)
	if testing.Short() {
		histories = 500
	}
	for seed := range histories {
		m := randomCluster(t, seed)
		m.stalls = 0.3
		for range 20 {
			m.disturb()
			m.round(time.Duration(m.rand.IntN(120)+1) * time.Second)
		}
		m.settle(400) // also while nodes are down or full
		for i := range m.Nodes {
			m.Nodes[i].Silent, m.Nodes[i].FreeBytes = 0, -1
		}
		m.settle(400)
		if !slices.ContainsFunc(m.Shards, func(s Shard) bool { return !m.hasQuorum(&s) }) {
			m.checkSettled()
		}
	}
}

// randomCluster is a cluster just after `placement set`: every node has every shard.
func randomCluster(t *testing.T, seed uint64) *sim {
	m := newSim(t, seed, []int{3, 3, 5}[seed%3])
	zones := m.rand.IntN(4) + 1
	m.addNodes(m.rand.IntN(7)+1, func(int) int { return m.rand.IntN(zones) })
	var names []string
	for _, n := range m.Nodes {
		names = append(names, n.Name)
	}
	for range m.rand.IntN(6) + 1 {
		m.addShard(names...)
	}
	return m
}

// disturb lets a node fail or an operator act.
func (m *sim) disturb() {
	n := &m.Nodes[m.rand.IntN(len(m.Nodes))]
	switch m.rand.IntN(20) {
	case 0, 1, 2:
		n.Silent = max(n.Silent, time.Second)
	case 3, 4, 5, 6:
		n.Silent, n.Uptime = 0, 0
	case 7, 8:
		m.addNodes(1, func(int) int { return m.rand.IntN(3) })
	case 9:
		others := slices.ContainsFunc(m.Nodes, func(other Node) bool { return other.Eligible && other.Name != n.Name })
		if others {
			n.Eligible, n.Draining, n.Removing = false, true, m.rand.IntN(2) == 0
		}
	case 10:
		n.Eligible, n.Draining, n.Removing = true, false, false
	case 11:
		n.Silent, n.Uptime = 0, 0
		for i := range m.Shards {
			if r := onto(&m.Shards[i], n.Name); r != nil {
				r.Lost = true
			}
		}
	case 12:
		n.FreeBytes = -1 - n.FreeBytes
	case 13, 14:
		if founders := Founders(m.View); len(founders) > 0 {
			m.addShard(founders...)
		}
	case 15:
		m.Replicas = 3 + 2*m.rand.IntN(3)
	}
}
