//go:build linux && amd64

package cases

import (
	"strings"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

func (c *cluster) moveClock(by time.Duration, nodes ...*rig.Node) {
	c.t.Helper()
	for _, n := range nodes {
		p, err := n.Process()
		c.must(err)
		move, err := p.WallClock()
		c.must(err)
		c.must(move(by))
	}
}

// schedule creates a schedule through a node, and returns a function that counts its jobs.
func (c *cluster) schedule(n *rig.Node, name, cron string) (jobs func() int64) {
	_, err := c.at(n).Schedule(name).Create(c.ctx, conclave.Schedule{Cron: cron, Queue: name})
	c.must(err)
	return func() int64 {
		info, err := c.client.Schedule(name).Info(c.ctx)
		c.must(err)
		return info.Jobs
	}
}

// checkTicking checks that a schedule adds a job every two seconds.
func (c *cluster) checkTicking(when string, jobs func() int64) {
	c.t.Helper()
	before := jobs()
	if c.elapse(10 * time.Second); jobs()-before < 4 || jobs()-before > 6 {
		c.t.Errorf("%s: %d jobs in 10 s, want 5", when, jobs()-before)
	}
}

// Promise T7: a leader's wrong clock is reported, and affects neither schedules nor the times of the history.
func TestLeaderWithWrongClock(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		wrong, other := c.Nodes()[0], c.Nodes()[1]
		hourly := c.schedule(other, "hourly", "@every 1h")
		for _, by := range []time.Duration{2 * time.Hour, -2 * time.Hour} {
			wrong.Kill()
			c.must(wrong.Start(c.ctx))
			c.moveClock(by, wrong)
			c.must(c.Healthy(c.ctx))
			c.must(c.client.MoveLeader(c.ctx, wrong.Name(), 0))
			tick := c.schedule(wrong, "tick"+by.String(), "@every 2s")
			c.checkTicking("with a wrong clock", tick)
			for _, n := range c.Nodes() {
				view, err := c.at(n).ClusterView(c.ctx)
				c.must(err)
				if len(view.Warnings) != 1 || !strings.Contains(view.Warnings[0], "the clock of "+wrong.Name()+" is 2h0m0s") {
					t.Errorf("%s has the warnings %q", n.Name(), view.Warnings)
				}
			}

			c.put("k", "good")
			c.elapse(2 * time.Second)
			c.put("k", "bad")
			for _, err := range c.client.Revert(c.ctx, "k", conclave.RevertOptions{ToTime: time.Now().Add(-time.Second)}) {
				c.must(err)
			}
			if kv, err := c.client.Get(c.ctx, "k"); err != nil || kv.String() != "good" {
				t.Errorf("after the revert: %q, %v", kv, err)
			}

			other.Kill()
			c.checkTicking("with a wrong clock and a node down", tick)
			c.start(other)
			c.moveClock(-by, wrong)
			c.checkTicking("after the correction", tick)
		}
		if view, err := c.client.ClusterView(c.ctx); err != nil || len(view.Warnings) > 0 || hourly() > 0 {
			t.Errorf("%d early jobs; the view is %+v, %v", hourly(), view, err)
		}
	})
}

// Promise T7: of two clocks that disagree after a restart, one that is behind the log is ignored.
func TestRestartWithASlowClock(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		slow, right, down := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
		tick := c.schedule(right, "tick", "@every 2s")
		for _, n := range c.Nodes() {
			n.Kill()
		}
		c.must(slow.Start(c.ctx))
		c.moveClock(-2*time.Hour, slow)
		c.must(right.Start(c.ctx))
		c.elapse(10 * time.Second)
		c.checkTicking("after the restart", tick)
		view, err := c.client.ClusterView(c.ctx)
		if c.must(err); !strings.Contains(strings.Join(view.Warnings, "\n"), slow.Name()+" is 2h0m0s behind the cluster time; no quorum") {
			t.Errorf("the warnings are %q", view.Warnings)
		}
		c.start(down)
	})
}

// Guarantee P10, for a node that has no other clock to compare its own with.
func TestSingleClockIsCorrected(t *testing.T) { simulate(t, rig.Config{Nodes: 1}, correctAllClocks) }

// Guarantee P10, after a wrong time source.
func TestAllClocksAreCorrected(t *testing.T) { simulate(t, rig.Config{Nodes: 3}, correctAllClocks) }

func correctAllClocks(c *cluster) {
	const year = 365 * 24 * time.Hour
	tick, nightly := c.schedule(c.Nodes()[0], "tick", "@every 2s"), c.schedule(c.Nodes()[0], "nightly", "0 3 * * *")
	for _, by := range []time.Duration{2 * time.Hour, -48 * time.Hour, year, -year} {
		for _, by := range []time.Duration{by, -by} {
			c.moveClock(by, c.Nodes()...)
			c.elapse(12 * time.Second)
		}
		c.checkTicking("after an error of "+by.String(), tick)
		info, err := c.client.Schedule("nightly").Info(c.ctx)
		c.must(err)
		if nightly() > 0 || len(info.Next) == 0 || time.Until(info.Next[0]).Round(time.Hour) != 3*time.Hour { // a run starts at midnight
			c.t.Errorf("after an error of %v: %+v", by, info)
		}
	}
}
