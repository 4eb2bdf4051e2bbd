package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// viewOf makes a view with three replicas per shard. A node is its name, with its zone after a slash.
// A shard is the names of its voters, the leader first. Replica IDs are 10 × the shard + the position.
func viewOf(nodes string, shards ...string) View {
	v := View{Replicas: 3, RepairAfter: 5 * time.Minute}
	for word := range strings.FieldsSeq(nodes) {
		name, zone, _ := strings.Cut(word, "/")
		v.Nodes = append(v.Nodes, Node{Name: name, Zone: zone, Eligible: true, Uptime: time.Hour, FreeBytes: -1})
	}
	for i, voters := range shards {
		s := Shard{ID: uint64(i + 1), Leader: strings.Fields(voters)[0]}
		for j, name := range strings.Fields(voters) {
			s.Replicas = append(s.Replicas, Replica{ID: 10*s.ID + uint64(j), Node: name, Role: Voting})
		}
		v.Shards = append(v.Shards, s)
	}
	return v
}

type edit func(*View)

func onNode(name string, f func(*Node)) edit {
	return func(v *View) { f(&v.Nodes[slices.IndexFunc(v.Nodes, func(n Node) bool { return n.Name == name })]) }
}

func silent(name string, d time.Duration) edit { return onNode(name, func(n *Node) { n.Silent = d }) }
func dead(name string) edit                    { return silent(name, time.Hour) }
func full(name string) edit                    { return onNode(name, func(n *Node) { n.FreeBytes = 0 }) }
func draining(name string) edit {
	return onNode(name, func(n *Node) { n.Eligible, n.Draining = false, true })
}

func removing(name string) edit {
	return onNode(name, func(n *Node) { n.Eligible, n.Draining, n.Removing = false, true, true })
}

func lost(position int) edit { return func(v *View) { v.Shards[0].Replicas[position].Lost = true } }
func role(position int, r Role) edit {
	return func(v *View) { v.Shards[0].Replicas[position].Role = r }
}
func balance(v *View)     { v.Balance = true }
func leadersOnly(v *View) { v.Balance, v.Replicas = true, 0 }

func describe(result Result) string {
	var lines []string
	for _, c := range result.Changes {
		lines = append(lines, map[Kind]string{
			Add:    fmt.Sprintf("%d: add %s for %d", c.Shard, c.Node, c.Replica),
			Retire: fmt.Sprintf("%d: retire %d", c.Shard, c.Replica),
			Lead:   fmt.Sprintf("%d: lead %s", c.Shard, c.Node),
		}[c.Kind])
	}
	for id, why := range result.Blocked {
		lines = append(lines, fmt.Sprintf("%d: %s", id, why))
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

func TestPlan(t *testing.T) {
	three, four := func() View { return viewOf("a b c", "a b c") }, func() View { return viewOf("a b c d", "a b c") }
	joiner := func() View { return viewOf("a b c d", "a b c d") }
	for _, c := range []struct {
		name  string
		view  View
		edits []edit
		want  string
	}{
		{"settled", four(), []edit{balance}, ""},
		{"briefly silent", four(), []edit{silent("c", time.Minute)}, ""},
		{"dead", four(), []edit{dead("c")}, "1: add d for 12"},
		{"dead, full target", four(), []edit{dead("c"), full("d")}, tooLittle("disk space")},
		{"dead, no space for the snapshot", four(), []edit{dead("c"), sized, onNode("d", func(n *Node) { n.FreeBytes = 599 })}, tooLittle("disk space")},
		{"dead, no memory", four(), []edit{dead("c"), sized, memory("d", 601)}, tooLittle("memory (--memory-limit)")},
		{"dead, just enough memory", four(), []edit{dead("c"), sized, memory("d", 600)}, "1: add d for 12"},
		{"every node has every shard", viewOf("a b c", "a b"), []edit{sized, memory("c", 680)}, "1: add c for 0"},
		{"dead, no quota", four(), []edit{dead("c"), sized, onNode("d", func(n *Node) { n.State = Usage{601, 1000} })}, tooLittle("quota (--quota-backend-bytes)")},
		{"joiner at a limit", joiner(), []edit{role(3, Joining), onNode("d", func(n *Node) { n.AtLimit = true })}, "1: retire 13"},
		{"outage", viewOf("a b c d e", "a b c"), []edit{dead("c"), dead("e")}, "1: " + outageReason},
		{"no quorum", four(), []edit{dead("b"), lost(2)}, "1: the shard has no quorum"},
		{"no leader", four(), []edit{lost(2), func(v *View) { v.Shards[0].Leader = "" }}, "1: the shard has no leader"},
		{"creating", four(), []edit{dead("c"), func(v *View) { v.Shards[0].Creating = true }}, ""},
		{"system", joiner(), []edit{dead("c"), func(v *View) { v.Shards[0].System = true }}, ""},
		{"lost", four(), []edit{lost(2)}, "1: add d for 12"},
		{"lost, no other node", three(), []edit{lost(2)}, "1: retire 12"},
		{"unknown node", viewOf("a b d", "a b c"), nil, "1: add d for 12"},
		{"too few", viewOf("a b c", "a b"), nil, "1: add c for 0"},
		{"too few nodes", viewOf("a b", "a b"), nil, ""},
		{"one copy per node", viewOf("a b c", "a b", "a b"), nil, "1: add c for 0"},
		{"repair before drain", viewOf("a b c d e", "a b e", "a b c"), []edit{draining("e"), dead("c")}, "2: add d for 22"},
		{"drain", four(), []edit{draining("a")}, "1: add d for 10"},
		{"drain, no other node", three(), []edit{draining("a")}, "1: node a is draining" + noTarget},
		{"remove, no other node", three(), []edit{removing("a")}, "1: retire 10"},
		{"remove, silent spare", four(), []edit{removing("a"), dead("d")}, "1: node a is being removed" + noTarget},
		{"remove the quorum", three(), []edit{removing("a"), dead("b")}, "1: node a is being removed, and the shard would have no quorum without it"},
		{"surplus, dead first", joiner(), []edit{draining("b"), silent("c", time.Second)}, "1: retire 12"},
		{"surplus, crowded zone", viewOf("a/x b/x c/y d/z", "a b c d"), nil, "1: retire 11"},
		{"zones", viewOf("a/x b/x c/y d/y e/z", "a b c"), nil, "1: add e for 11"},
		{"zone before count", viewOf("a/x b/y c/z d/x e/z", "a b c", "a b e"), []edit{dead("c")}, "1: add e for 12"},
		{"joining", joiner(), []edit{role(3, Joining), silent("d", 59*time.Second), draining("a")}, ""},
		{"joining, quick repair", joiner(), []edit{role(3, Joining), silent("d", time.Second), func(v *View) { v.RepairAfter = time.Second }}, "1: retire 13"},
		{"joining, silent", joiner(), []edit{role(3, Joining), silent("d", time.Minute)}, "1: retire 13"},
		{"joining, lost", joiner(), []edit{role(3, Joining), lost(3)}, "1: retire 13"},
		{"joining, draining", joiner(), []edit{role(3, Joining), draining("d")}, "1: retire 13"},
		{"leaving", viewOf("a b c d", "a b c"), []edit{role(2, Leaving)}, ""},
		{"no balance", viewOf("a b c d", "a b c", "a b c"), nil, ""},
		{"early leaders first", viewOf("a b c d", "a b c", "a b c", "a b c"), []edit{leadersOnly}, "1: lead b; 2: lead c"},
		{"pinned", viewOf("a b", "a b", "a b"), []edit{leadersOnly, func(v *View) { v.Shards[0].Pinned = true }}, "2: lead b"},
		{"just started", viewOf("a b", "a b", "a b"), []edit{leadersOnly, onNode("b", func(n *Node) { n.Uptime = 29 * time.Second })}, ""},
		{"no leader to a draining node", viewOf("a b", "a b", "a b"), []edit{leadersOnly, draining("b")}, ""},
		{"chain", viewOf("a b c", "a b", "a b", "b c"), []edit{leadersOnly}, "1: lead b; 3: lead c"},
	} {
		for _, e := range c.edits {
			e(&c.view)
		}
		if got := describe(Plan(c.view)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestFounders(t *testing.T) {
	for _, c := range []struct {
		view  View
		edits []edit
		want  string
	}{
		{viewOf("a b c d e f", "a b c"), nil, "d e f"},
		{viewOf("a/x b/y c/z d/z e/z", "a b c", "a b d"), nil, "a b e"},
		{viewOf("a b c d", "a b c"), []edit{full("d")}, "a b c"},
		{viewOf("a b c d"), []edit{silent("a", time.Second), draining("b")}, "c d"},
	} {
		for _, e := range c.edits {
			e(&c.view)
		}
		if got := strings.Join(slices.Sorted(slices.Values(Founders(c.view))), " "); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
