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

var frequentSnapshots = []string{"--snapshot-count", "100"}

// Promises D1, D4, D5, T1.
func TestLeaderIsKilledUnderLoad(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			simulate(t, rig.Config{Nodes: nodes, Flags: frequentSnapshots}, func(c *cluster) {
				end := c.load(c.client)
				for range 10 {
					c.elapse(time.Second + rand.N(time.Second))
					leader := c.leader()
					leader.Kill()
					c.put("after", leader.Name())
					c.elapse(rand.N(time.Second))
					c.start(leader)
				}
				end(500 * time.Millisecond) // no election timeout has to pass
			})
		})
	}
}

// Promises D1, S1, T1.
func TestAllLosePowerUnderLoad(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		end := c.load(c.client)
		for range 3 {
			c.elapse(4*time.Second + rand.N(time.Second))
			for _, n := range c.Nodes() {
				c.must(n.Disk().PowerLoss())
				<-n.Exited()
			}
			c.start(c.Nodes()...)
		}
		end(8 * time.Second) // a request that was in flight times out after 5 s
	})
}

// A node hands over its leadership before it stops, so no write waits for an election.
func TestRollingRestart(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		end := c.load(c.client)
		for range 2 {
			for _, n := range c.Nodes() {
				c.elapse(time.Second + rand.N(time.Second))
				n.Terminate()
				if <-n.Exited(); n.ExitCode() != 0 {
					t.Errorf("%s exited with %d", n.Name(), n.ExitCode())
				}
				c.start(n)
			}
		}
		end(500 * time.Millisecond)
	})
}

// A leader that resumes after another one was elected serves no stale read. Promises D2, T2.
func TestRegressionEtcd20418LeaderIsPaused(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		c.put("k", "old")
		paused := c.leader()
		paused.Pause()
		c.put("k", "new")
		time.AfterFunc(100*time.Millisecond, paused.Resume) // with the read in its socket
		if kv, err := c.at(paused).Get(c.ctx, "k"); err != nil || kv.String() != "new" {
			t.Errorf("got %q, %v", kv, err)
		}
	})
}

// A watch at a follower continues without a gap after a snapshot. Promises D4, S1.
func TestFollowerCatchesUpBySnapshot(t *testing.T) {
	const txns, puts = 400, 100
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		key := func(i int) string { return fmt.Sprintf("many/%06d", i) }
		follower, next := c.follower(), 0
		before := c.database(follower)
		c.put(key(0), "")
		for event, err := range c.at(follower).Watch(c.ctx, "many/", conclave.WithPrefix(), conclave.FromRevision(1)) {
			if c.must(err); event.KV.Key != key(next) {
				t.Fatalf("got %s, want %s", event.KV.Key, key(next))
			}
			if next++; next > txns*puts {
				break
			}
			if next > 1 {
				continue
			}
			follower.Kill()
			for i := range txns {
				txn := c.client.Txn()
				for j := range puts {
					txn.Then(conclave.OpPut(key(1+i*puts+j), "value"))
				}
				_, err := txn.Commit(c.ctx)
				c.must(err)
			}
			c.must(follower.Start(c.ctx))
		}
		if c.database(follower) == before {
			t.Error("the follower has caught up from the log")
		}
	})
}

// Paused processes close no connection, like a zone that has lost its power. The clients use the other zones.
func TestZoneFails(t *testing.T) {
	const shards = 6
	simulate(t, rig.Config{Nodes: 6, Flags: []string{"--data-shards", fmt.Sprint(shards)}}, func(c *cluster) {
		for i, n := range c.Nodes() {
			n.Kill()
			n.SetFlag("--zone", fmt.Sprint("z", i%3))
		}
		c.start(c.Nodes()...)
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		var ends []func(time.Duration)
		for i := range shards {
			info, err := c.client.CreateNamespace(c.ctx, fmt.Sprint("ns", i))
			c.must(err)
			ends = append(ends, c.load(c.at(c.Nodes()[[]int{0, 2, 3, 5}[i%4]], conclave.WithNamespace(info.Name))))
		}
		for _, name := range []string{"n2", "n5"} {
			c.Node(name).Pause()
			defer c.Node(name).Resume()
		}
		c.elapse(time.Second)
		for _, end := range ends {
			end(5 * time.Second)
		}
	})
}
