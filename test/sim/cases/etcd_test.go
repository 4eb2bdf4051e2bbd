//go:build linux && amd64

package cases

import (
	"context"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/pause"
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

// Kubernetes requires a leader for its watches, and lists all objects again if one is rejected. One of the
// nodes has no replica.
func TestEtcdRequireLeaderDuringTransfers(t *testing.T) {
	simulate(t, rig.Config{Nodes: 4}, func(c *cluster) {
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		hosts, err := c.Hosts(c.ctx, rig.DefaultShard)
		c.must(err)
		running, stop := context.WithCancel(c.ctx)
		var clients sync.WaitGroup
		defer clients.Wait()
		defer stop()
		for _, n := range c.Nodes() {
			client, err := clientv3.New(clientv3.Config{Endpoints: []string{n.EtcdURL()}, Logger: zap.NewNop()})
			c.must(err)
			clients.Go(func() {
				defer func() { _ = client.Close() }()
				for pause.For(running, 2*time.Millisecond) {
					ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(c.ctx))
					watcher := clientv3.NewWatcher(client) // has its own stream
					first := <-watcher.Watch(ctx, "k", clientv3.WithCreatedNotify())
					cancel()
					_ = watcher.Close()
					if !first.Created || first.Err() != nil {
						t.Errorf("%s created no watch: %v", n.Name(), first.Err())
						return
					}
				}
			})
		}
		for i := range 30 {
			c.must(c.client.MoveLeader(c.ctx, hosts[i%len(hosts)].Name(), rig.DefaultShard))
			c.elapse(170 * time.Millisecond)
		}
	})
}
