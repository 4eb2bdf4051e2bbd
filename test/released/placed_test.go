package released

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// The data of each release moves to a node that never ran it. The same records are then
// found, also through a node without replicas.
//
// Promise U1
func TestOldDataIsPlaced(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		c := startCluster(t, 4, old)
		c.populate(old)
		before := c.record(old, looks)
		c.restartAll(now)
		testkit.Until(c, launch.Patience, "placement", func() bool { return c.command(now, "placement", "set", "--replicas", "3").Run() == nil })
		c.must(now, "member", "drain", "n2")
		c.must(now, "member", "drain", "n2", "--undo")
		c.must(now, "member", "drain", "n1") // so n2 receives a snapshot of every shard
		c.must(now, "endpoint", "hash")
		for _, url := range c.urls[:2] {
			via := *c
			via.urls = []string{url}
			c.unchanged(before, via.record(now, looks))
		}
	})
}
