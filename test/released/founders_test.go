package released

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Two founders set the cluster's format. A third with an older version is told to upgrade, and
// then joins with the same data directory.
//
// Promises U1, S4.
func TestOlderLatecomerIsRejected(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := newCluster(t, 3)
	c.spawn(0, now)
	c.spawn(1, now)
	c.ready(0)
	c.ready(1)
	c.must(now, "counter", "add", "c", "1")
	c.spawn(2, old)
	if code, err := c.nodes[2].Wait(); err != nil || code != 1 || !strings.Contains(c.nodes[2].Output(), "runs an older version of Conclave") {
		t.Fatalf("the old node exited with %d, %v:\n%s", code, err, c.nodes[2].Tail())
	}
	c.start(2, now)
	c.client(0).compareHashes("after the upgrade")
}
