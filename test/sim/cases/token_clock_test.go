//go:build linux && amd64

package cases

import (
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// Promise T7: every node accepts every node's tokens until they expire, whichever clock is wrong.
func TestTokensWithClockSkew(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: []string{"--auth-token-ttl", "5"}}, func(c *cluster) {
		wrong, conns := []*rig.Node{c.leader(), c.follower()}, c.etcdConns()
		c.must(c.client.AddUser(c.ctx, "root", "secret", "root"))
		c.must(c.client.EnableAuth(c.ctx))
		for _, n := range wrong {
			for _, by := range []time.Duration{24 * time.Hour, -24 * time.Hour} {
				c.moveClock(by, n)
				for i, issuer := range conns {
					ctx, _ := c.etcdLogin(issuer, "root")
					for _, want := range []error{nil, rpctypes.ErrGRPCInvalidAuthToken} {
						for k, conn := range conns {
							if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}); !errors.Is(err, want) {
								t.Errorf("%s is off by %v; a token of node %d at node %d: %v, want %v", n.Name(), by, i+1, k+1, err, want)
							}
						}
						c.elapse(5 * time.Second)
					}
				}
				c.moveClock(-by, n)
			}
			c.elapse(3 * time.Second)
		}
		c.must(c.at(wrong[0], asRoot()).DisableAuth(c.ctx))
	})
}
