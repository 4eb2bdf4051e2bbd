//go:build linux && amd64

package cases

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/world"
)

// If a write's timeout expires on the server first, etcd's Go client repeats it at the next node.
func TestEtcdWriteTimesOutOnTheServerFirst(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: []string{"--election-timeout", "10000"}}, func(c *cluster) {
		leader, failed := c.leader(), make(chan error)
		var followers []string
		for _, n := range c.Nodes() {
			if n != leader {
				_, err := c.at(n).Put(c.ctx, "connected", "")
				c.must(err)
				followers = append(followers, n.EtcdURL())
			}
		}
		leader.Pause() // it commits what the followers forward when it resumes
		c.world.NewHost().Start(world.Program{Drift: -500, Main: func(ctx context.Context) int {
			client, err := clientv3.New(clientv3.Config{Endpoints: followers, Logger: zap.NewNop(), DialTimeout: time.Second})
			if err == nil {
				c.elapse(100 * time.Millisecond) // for both connections
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, err = client.Put(ctx, "k", "v")
			}
			failed <- err
			return 0
		}})
		if <-failed == nil {
			t.Error("a write succeeded while the leader was paused")
		}
		leader.Resume()
		c.elapse(time.Second)
		if kv, err := c.client.Get(c.ctx, "k"); err != nil || kv.Version != 1 {
			t.Errorf("version %d after one put: %v", kv.Version, err)
		}
	})
}
