package process

import "testing"

// removedCode is the exit code of a node that its supervisor should not start again.
const removedCode = 5

// A node that is removed ends with an exit code of its own, and so does each later start on its
// old directory. The others go on.
func TestRemovedNodeEnds(t *testing.T) {
	t.Parallel()
	three := startCluster(t, 3)
	gone := three.nodes[2]
	three.nodes[0].on(t, "member", "remove", gone.Name).ok(t)
	for range 2 {
		if code := gone.waitExit(); code != removedCode {
			t.Errorf("exit code %d", code)
		}
		gone.saidWhy(t, "was removed from the cluster")
		gone.start()
	}
	if code := gone.waitExit(); code != removedCode {
		t.Errorf("exit code %d at the third start", code)
	}
	three.nodes[0].on(t, "put", "k", "v").ok(t)
}
