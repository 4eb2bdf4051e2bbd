//go:build unix

package planner

import (
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"
)

// spreadCluster has its shards on random nodes of three zones, with equal counts.
func spreadCluster(t *testing.T, nodes, shards int) *sim {
	m := newSim(t, 1, 3)
	m.addNodes(nodes, func(i int) int { return i % 3 })
	size := nodes / 3
	orders := [][]int{m.rand.Perm(shards), m.rand.Perm(shards), m.rand.Perm(shards)}
	for i := range shards {
		var names []string
		for zone, order := range orders {
			names = append(names, m.Nodes[order[i]%size*3+zone].Name)
		}
		m.addShard(names...)
	}
	return m
}

// expectCopies lets the cluster settle. The minimum of copies is the sum of what the nodes have gained.
func (m *sim) expectCopies(what string) {
	m.t.Helper()
	before, _ := m.counts()
	m.label, m.copies = what, 0
	rounds := m.settle(500)
	after, _ := m.counts()
	minimum := 0
	for name, count := range after {
		minimum += max(count-before[name], 0)
	}
	m.t.Logf("%s: %d copies, at least %d, in %d rounds", what, m.copies, minimum, rounds)
	if minimum == 0 || 10*m.copies > 11*minimum {
		m.fail("%d copies, where %d suffice", m.copies, minimum)
	}
	m.checkSettled()
}

func TestThousandNodes(t *testing.T) {
	nodes := 1000
	if testing.Short() {
		nodes = 100
	}
	m := spreadCluster(t, nodes*9/10, nodes*10)
	var slowest time.Duration
	m.plan = func(v View) Result {
		before := cpuTime(t)
		result := Plan(v)
		slowest = max(slowest, cpuTime(t)-before)
		return result
	}
	m.settle(1)
	m.addNodes(nodes/10, func(i int) int { return i % 3 })
	m.expectCopies("a tenth of the nodes is new")
	_, leaders := m.counts()
	if counts := slices.Collect(maps.Values(leaders)); len(counts) != nodes || slices.Max(counts)-slices.Min(counts) > 1 {
		t.Errorf("%d nodes lead %d to %d shards", len(counts), slices.Min(counts), slices.Max(counts))
	}
	for i := range nodes / 20 {
		m.Nodes[i].Eligible, m.Nodes[i].Draining = false, true
	}
	m.expectCopies("a twentieth drains")
	for i := range nodes / 50 {
		m.Nodes[nodes/2+3*i].Silent = time.Second
		m.Nodes[nodes/2+3*i].Eligible = false
	}
	m.expectCopies("a fiftieth dies")
	t.Logf("the slowest plan took %v of CPU time", slowest)
	if slowest > time.Second {
		t.Errorf("a plan took %v of CPU time", slowest)
	}
}

func TestGrowingAndShrinking(t *testing.T) {
	for name, zone := range map[string]func(int) int{
		"no zones":      func(int) int { return 0 },
		"three zones":   func(i int) int { return i % 3 },
		"unequal zones": func(i int) int { return min(i, 2) },
		"four zones":    func(i int) int { return []int{0, 1, 2, 3, 0, 0, 1, 0, 3}[i] },
	} {
		m := newSim(t, 1, 3)
		m.addNodes(3, zone)
		for range 18 {
			m.addShard("n0", "n1", "n2")
		}
		m.addNodes(6, zone)
		m.expectCopies(name + ", 3 to 9 nodes")
		for i := 3; i < 9; i++ {
			m.Nodes[i].Eligible, m.Nodes[i].Draining = false, true
		}
		m.expectCopies(name + ", 9 to 3 nodes")
	}
}

func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
