//go:build linux && amd64

package cases

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// A party learns the reason although the round is broken before it has the response to its entry.
func TestRoundThatIsBrokenAtOnceHasItsReason(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		barrier := func(n *rig.Node, identity string) *conclave.Barrier {
			s, err := c.at(n).NewSession(c.ctx, conclave.WithIdentity(identity))
			c.must(err)
			return s.Barrier("b", 2, conclave.BreakOnLoss)
		}
		near, far := barrier(c.Nodes()[0], "quitter"), barrier(c.Nodes()[1], "other")
		c.must(c.Network().Set(c.Nodes()[1].Name(), link.Clients, link.Rule{Delay: 50 * time.Millisecond}))
		go func() { _ = near.Do(c.ctx, func(context.Context, *conclave.Round) error { return context.Canceled }) }()
		err := far.Do(c.ctx, func(context.Context, *conclave.Round) error { return nil })
		if !strings.Contains(fmt.Sprint(err), "quitter") {
			t.Errorf("the error does not name the lost party: %v", err)
		}
	})
}

// Guarantee W8: the restart of a crashed party does not take the place of the third one.
func TestRoundWaitsForTheThirdParty(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		started := make(chan struct{}, 4)
		enter := func(n *rig.Node) *conclave.Session {
			s, err := c.at(n).NewSession(c.ctx, conclave.WithIdentity("job"))
			c.must(err)
			go func() {
				_ = s.Barrier("b", 3).Do(c.ctx, func(context.Context, *conclave.Round) error {
					started <- struct{}{}
					return nil
				})
			}()
			pause.For(c.ctx, time.Second)
			return s
		}
		nodes := c.Nodes()
		enter(nodes[0])
		c.must(c.Network().Set(link.Clients, nodes[0].Name(), link.Rule{Cut: true}))
		enter(nodes[1])
		enter(nodes[2])
		if pause.For(c.ctx, 20*time.Second); len(started) > 0 {
			t.Fatalf("%d parties have started without the third", len(started))
		}
		c.must(c.Network().Set(link.Clients, nodes[0].Name(), link.Rule{}))
		enter(nodes[1])
		if pause.For(c.ctx, 4*time.Second); len(started) != 3 {
			t.Errorf("%d parties have started a third of the TTL after the last one entered", len(started))
		}
	})
}
