//go:build linux && amd64

package cases

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// A token expires by the wall clock of the node that checks it. etcd's client alternates between its endpoints,
// so it can always log in at one node and call the other. That fails if their clocks differ by a token's lifetime.
func TestEtcdClientWithClockSkew(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		c.must(c.client.AddUser(c.ctx, "root", "secret", "root"))
		c.must(c.client.EnableAuth(c.ctx))
		exact, ahead := c.Nodes()[0], c.Nodes()[1]
		p, err := ahead.Process()
		c.must(err)
		move, err := p.WallClock()
		c.must(err)

		write := func(endpoints ...string) error {
			client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: "root", Password: "secret", Logger: zap.NewNop()})
			c.must(err)
			defer func() { _ = client.Close() }()
			c.elapse(time.Second) // for both connections
			for range endpoints {
				if _, err := client.Put(c.ctx, "k", "v"); err != nil {
					return err
				}
			}
			return nil
		}
		// Either node may issue a client's first token.
		writeOften := func(endpoints ...string) (err error) {
			for i := 0; i < 20 && err == nil; i++ {
				err = write(endpoints...)
			}
			return err
		}

		c.must(move(11 * time.Hour))
		c.must(writeOften(exact.EtcdURL(), ahead.EtcdURL()))
		c.must(move(2 * time.Hour))
		if err := writeOften(exact.EtcdURL(), ahead.EtcdURL()); !errors.Is(err, rpctypes.ErrInvalidAuthToken) {
			t.Errorf("with 13 hours between the clocks: %v, want an invalid token", err)
		}
		c.must(write(ahead.EtcdURL()))
		c.must(c.at(exact, asRoot()).DisableAuth(c.ctx))
	})
}
