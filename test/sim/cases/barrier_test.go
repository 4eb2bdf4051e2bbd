//go:build linux && amd64

package cases

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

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
