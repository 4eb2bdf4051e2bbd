package planner

import (
	"fmt"
	"maps"
	"testing"
)

// sized gives each shard 300 bytes on disk and in memory.
func sized(v *View) {
	for i := range v.Shards {
		v.Shards[i].Bytes, v.Shards[i].MemoryBytes = 300, 300
	}
}

func memory(name string, used int64) edit {
	return onNode(name, func(n *Node) { n.Memory = Usage{used, 1000} })
}

func tooLittle(what string) string {
	return "1: node c does not respond, and the other nodes have too little " + what + ": raise the limit, add a node, or delete data and defragment"
}

func TestAssess(t *testing.T) {
	for name, c := range map[string]struct {
		view  View
		edits []edit
		want  string
	}{
		"no zones, no spare node": {viewOf("a b c", "a b c"), nil, "{map[] map[]}"},
		"one zone":                {viewOf("a/x b/x c/x d/x", "a b c"), nil, "{map[] map[]}"},
		"without placement":       {viewOf("a/x b/x c/y", "a b c"), []edit{leadersOnly}, "{map[1:x 99:x] map[]}"},
		"last node of a zone":     {viewOf("a/x b/y c/z d/x e/y f/z", "a b c"), []edit{draining("d")}, "{map[] map[a:{ 1}]}"},
		"while shrinking":         {viewOf("a/x b/y c/z d/x e/y f/z", "a b c e"), []edit{draining("d")}, "{map[] map[a:{ 1}]}"},
		"drained zone":            {viewOf("a/x b/y c/z d/x e/y f/z", "e b c"), []edit{draining("a"), draining("d")}, "{map[1:y] map[]}"},
		"room in another zone":    {viewOf("a/x b/y c/z d/x e/y f/z", "a b c"), []edit{sized, memory("e", 700)}, "{map[] map[b:{ 1}]}"},
		"room for one of two": {
			viewOf("a b c d e", "a b c", "a b d"), []edit{sized, memory("c", 700), memory("d", 700), memory("e", 400)},
			"{map[] map[a:{memory (--memory-limit) 0} b:{memory (--memory-limit) 0}]}",
		},
	} {
		system := Shard{ID: 99, System: true}
		for _, n := range c.view.Nodes {
			system.Replicas = append(system.Replicas, Replica{Node: n.Name, Role: Voting})
		}
		c.view.Shards = append(c.view.Shards, system)
		for _, edit := range c.edits {
			edit(&c.view)
		}
		risks := Assess(c.view)
		maps.DeleteFunc(risks.Losses, func(_ string, l Loss) bool { return l == Loss{} })
		if got := fmt.Sprint(risks); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
