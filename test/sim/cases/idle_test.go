//go:build linux && amd64

package cases

import (
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// With -v, this also prints the speed of the simulation at rest.
func TestIdleClusterKeepsItsLeader(t *testing.T) {
	const idle = 5 * time.Minute
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		leader, before := c.leader(), c.cpuTime()
		for range idle / (10 * time.Second) {
			if c.elapse(10 * time.Second); c.leader() != leader {
				t.Fatalf("%s has replaced %s", c.leader().Name(), leader.Name())
			}
		}
		t.Logf("%.1f simulated seconds per CPU second", idle.Seconds()/(c.cpuTime()-before).Seconds())
	})
}

// cpuTime returns the real CPU time of the simulator. The run must not depend on it.
func (c *cluster) cpuTime() time.Duration {
	var usage syscall.Rusage
	c.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
