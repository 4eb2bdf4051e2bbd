//go:build linux && amd64

package cases

import (
	"bytes"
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
		hosts, outside := c.placeWithAuth()

		// Each client finds the rejection in another kind of call.
		var clients [6]*conclave.Client
		for i := range clients {
			clients[i] = c.dialUntilHinted(outside)
		}
		var saved bytes.Buffer
		c.must(clients[4].BackupNamespace(c.ctx, &saved, 0, nil))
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
		c.wantSecondBackupAndRestore(clients[4], clients[5], saved.Bytes())
		// An open pipeline outlives its token, so Auth needs a new token only after a revocation.
		c.must(c.at(outside[0], asRoot()).RevokeTokens(c.ctx, "root"))
		c.wantRoot(clients[3])
		c.must(c.at(outside[0], asRoot()).DisableAuth(c.ctx))
	})
}

// While a client calls a hinted leader, it does not notice that its current endpoint has stopped.
func TestAuthWithStoppedEndpoint(t *testing.T) {
	simulate(t, rig.Config{Nodes: 5}, func(c *cluster) {
		_, outside := c.placeWithAuth()
		client := c.dialUntilHinted(outside)
		c.must(c.at(outside[0], asRoot()).RevokeTokens(c.ctx, "root"))
		c.elapse(time.Second)
		c.wantRoot(client)
		for _, n := range outside {
			n.Kill()
			c.elapse(5 * time.Second)
			c.wantRoot(client)
			c.must(n.Start(c.ctx))
			c.elapse(5 * time.Second)
		}
		c.must(c.at(outside[0], asRoot()).DisableAuth(c.ctx))
	})
}

func (c *cluster) wantRoot(client *conclave.Client) {
	if info, err := client.Auth(c.ctx); err != nil || info.User != "root" {
		c.t.Errorf("Auth returned user %q, want root: %v", info.User, err)
	}
}

// placeWithAuth enables placement and authentication. It returns the nodes with and without a replica of the
// default shard.
func (c *cluster) placeWithAuth() (hosts, outside []*rig.Node) {
	_, err := c.Place(c.ctx, 3)
	c.must(err)
	hosts, err = c.Hosts(c.ctx, rig.DefaultShard)
	c.must(err)
	c.must(c.client.AddUser(c.ctx, "root", "secret", "root"))
	c.must(c.client.EnableAuth(c.ctx))
	return hosts, slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *rig.Node) bool { return slices.Contains(hosts, n) })
}

// dialUntilHinted returns a client that has called nodes without a replica for long enough to follow their hint.
func (c *cluster) dialUntilHinted(outside []*rig.Node) *conclave.Client {
	var urls []string
	for _, n := range outside {
		urls = append(urls, n.ClientURL())
	}
	client, err := conclave.Dial(c.ctx, urls, asRoot())
	c.must(err)
	for range 3 {
		_, err = client.Put(c.ctx, "k", "v")
		c.must(err)
		c.elapse(time.Second)
	}
	return client
}
