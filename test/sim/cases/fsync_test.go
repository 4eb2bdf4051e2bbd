//go:build linux && amd64

package cases

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// Promise S3
func TestEachFailedSyncAtStart(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		n := c.follower()
		n.Kill()
		c.failEachSync(n, func(path string) bool { return strings.Contains(path, "/sm/2-") && strings.Contains(path, "/db-") })
	})
}

// The node builds a database from a snapshot. Promise S3
func TestEachFailedSyncOfNewDatabase(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		n := c.follower()
		old := c.files(n, "sm/2-*/db-*")[0]
		databases := filepath.Join(filepath.Dir(old), "db-")
		n.Kill()
		c.elapse(5 * time.Second)
		c.fill(350)
		c.failEachSync(n, func(path string) bool { return strings.HasPrefix(path, databases) && !strings.HasPrefix(path, old) })
	})
}

// failEachSync starts a stopped node repeatedly, and fails each matching fsync in turn. The node must exit with
// the error in its log, and without a panic, which would end the simulator.
func (c *cluster) failEachSync(n *rig.Node, matches func(path string) bool) {
	for nth := 1; ; nth++ {
		calls := 0
		cancel := n.Disk().(rig.SimulatedDisk).FailSyncs(func(path string) bool {
			if !matches(path) {
				return false
			}
			calls++
			return calls == nth
		})
		c.must(n.Start(c.ctx))
		select {
		case <-n.Exited():
			cancel()
		case <-time.After(20 * time.Second):
			if cancel(); calls >= nth || nth == 1 {
				c.t.Fatalf("the node runs, although fsync %d of %d should have failed", nth, calls)
			}
			c.t.Logf("%d fsyncs have failed", nth-1)
			return
		}
		if last := fmt.Sprint(n.LastLog(3)); !strings.Contains(last, syscall.EIO.Error()) {
			c.t.Fatalf("after fsync %d has failed, the log ends with %s", nth, last)
		}
	}
}
