//go:build linux && amd64

package cases

import (
	"slices"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// A client logs in only at its endpoints. If the leader's clock is so far ahead that it rejects their
// tokens, the client stops calling it directly.
func TestHintedLeaderRejectsTokens(t *testing.T) {
	simulate(t, rig.Config{Nodes: 4}, func(c *cluster) {
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		hosts, err := c.Hosts(c.ctx, rig.DefaultShard)
		c.must(err)
		outside := c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return !slices.Contains(hosts, n) })]
		c.must(c.client.AddUser(c.ctx, "root", "secret", "root"))
		c.must(c.client.EnableAuth(c.ctx))
		root := conclave.WithUser("root", "secret")

		// Each client finds the rejection in another kind of call.
		var clients [4]*conclave.Client
		for i := range clients {
			clients[i], err = conclave.Dial(c.ctx, []string{outside.ClientURL()}, root)
			c.must(err)
			for range 3 {
				_, err = clients[i].Put(c.ctx, "k", "v")
				c.must(err)
				c.elapse(time.Second)
			}
		}
		for _, n := range hosts {
			p, err := n.Process()
			c.must(err)
			move, err := p.WallClock()
			c.must(err)
			c.must(move(48 * time.Hour))
		}

		waiting, err := clients[0].NewSession(c.ctx)
		c.must(err)
		if _, err := waiting.Mutex("m").Lock(c.ctx); err != nil {
			t.Error(err)
		}
		for _, err := range clients[1].Watch(c.ctx, "k", conclave.FromRevision(1)) {
			if err != nil {
				t.Error(err)
			}
			break
		}
		renewing, err := clients[2].NewSession(c.ctx, conclave.WithTTL(2*time.Second))
		c.must(err)
		if c.elapse(15 * time.Second); renewing.Context().Err() != nil {
			t.Error("the session was lost")
		}
		// An open pipeline outlives its token, so Auth needs a new token only after a revocation.
		c.must(c.at(outside, root).RevokeTokens(c.ctx, "root"))
		if info, err := clients[3].Auth(c.ctx); err != nil || info.User != "root" {
			t.Errorf("Auth returned user %q, want root: %v", info.User, err)
		}
		c.must(c.at(outside, root).DisableAuth(c.ctx))
	})
}
