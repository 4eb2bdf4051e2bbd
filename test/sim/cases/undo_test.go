//go:build linux && amd64

package cases

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// The time of a revert selects a state that is at most 100 ms older, and never newer, whichever node led.
func TestRevertToATimeAcrossLeaders(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		type write struct {
			sent, acknowledged time.Time
			revision           conclave.Revision
		}
		var writes []write
		for range 3 {
			for range 100 {
				c.elapse(rand.N(60 * time.Millisecond))
				sent := time.Now()
				revision, err := c.client.Put(c.ctx, "k", fmt.Sprint(len(writes)))
				c.must(err)
				writes = append(writes, write{sent, time.Now(), revision})
			}
			leader := c.leader()
			c.must(leader.Disk().PowerLoss())
			<-leader.Exited()
			c.start(leader)
		}
		first, last := writes[0].acknowledged.Add(time.Millisecond), writes[len(writes)-1].acknowledged
		for range 200 {
			at := first.Add(rand.N(last.Sub(first))).Truncate(time.Millisecond)
			for step, err := range c.client.Revert(c.ctx, "k", conclave.RevertOptions{ToTime: at, DryRun: true}) {
				c.must(err)
				for _, w := range writes {
					included := w.revision <= step.To
					if included && w.sent.After(at) || !included && at.Sub(w.acknowledged) > 100*time.Millisecond {
						t.Fatalf("%v selects revision %d, but there was the write %+v", at, step.To, w)
					}
				}
			}
		}
	})
}
