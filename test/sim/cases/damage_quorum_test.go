//go:build linux && amd64

package cases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

const (
	dataPointer = "sm/2-*/CURRENT"
	logTables   = "raft/*/*/logdb-0/*.sst"
	degraded    = "serves only its intact data"
)

var frequentScrubs = []string{"--corrupt-check-time", "2s"}

// checkServes fails the test unless the system shard and the default shard commit a write soon.
func (c *cluster) checkServes() {
	c.t.Helper()
	c.await("a write to both shards", func() bool {
		ctx, cancel := context.WithTimeout(c.ctx, 2*time.Second)
		defer cancel()
		_, err := c.client.Put(ctx, "serves", "yes")
		if err == nil {
			_, err = c.client.CreateNamespace(ctx, fmt.Sprint("at-", time.Now().UnixMilli()))
		}
		return err == nil
	})
}

// checkKept checks that the node with the last intact state is not discarded, and that no status advises it.
func (c *cluster) checkKept(n *rig.Node) {
	c.t.Helper()
	view, err := c.client.ClusterView(c.ctx)
	if c.must(err); strings.Contains(fmt.Sprint(view.Problems), "replace") {
		c.t.Errorf("the problems are %q", view.Problems)
	}
	_, replaced := c.client.ReplaceMember(c.ctx, n.Name())
	for _, err := range []error{replaced, c.client.RemoveMember(c.ctx, n.Name())} {
		if err == nil || !strings.Contains(err.Error(), "only intact state") {
			c.t.Fatalf("discarding %s: %v", n.Name(), err)
		}
	}
}

// Damage that no client reads costs no lock while a node is down, even on both other nodes. Promise S7
func TestScrubKeepsTheLastQuorum(t *testing.T) {
	for name, pattern := range map[string]string{"data": blobFiles, "system": systemPointer} {
		for _, count := range []int{1, 2} {
			t.Run(fmt.Sprint(name, count), func(t *testing.T) {
				withPrice(t, rig.Config{Nodes: 3, Flags: frequentScrubs}, func(c *cluster) {
					damaged, down := c.Nodes()[:count], c.Nodes()[2]
					c.stop(down)
					end := c.load(c.client)
					for _, n := range damaged {
						c.flip(n, pattern)
					}
					if c.elapse(20 * time.Second); count == 2 {
						c.checkKept(down)
					}
					c.start(down)
					for _, n := range damaged {
						c.awaitLog(n, "was rebuilt")
					}
					end(5 * time.Second)
				})
			})
		}
	}
}

// An intact state that the damaged replica's log cannot bring up to date does not make the third one dispensable. Promise D1
func TestLastCurrentStateIsKept(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3, Flags: slices.Concat(frequentScrubs, frequentSnapshots)}, func(c *cluster) {
		damaged, lagging, down := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		c.stop(lagging)
		c.elapse(10 * time.Second)
		c.fill(500)
		c.stop(down)
		c.flip(damaged, dataPointer)
		c.awaitLog(damaged, degraded)
		c.must(lagging.Start(c.ctx))
		c.elapse(10 * time.Second)
		c.checkKept(down)
		for i := range 20 { // the snapshots that the damaged leader withholds do not disturb the system shard
			ctx, cancel := context.WithTimeout(c.ctx, 200*time.Millisecond)
			_, err := c.client.ProtectNamespace(ctx, "default", i%2 == 0)
			cancel()
			c.must(err)
			c.elapse(500 * time.Millisecond)
		}
		c.start(down)
		c.awaitLog(damaged, "was rebuilt")
	})
}

// A rebuild that began with a quorum continues without it, whenever that is lost. Promise S7
func TestQuorumEndsDuringARebuild(t *testing.T) {
	const distance = 40 * time.Millisecond
	for step := range 24 {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: frequentScrubs}, func(c *cluster) {
				damaged, down := c.Nodes()[0], c.Nodes()[2]
				c.must(c.Network().SetDistance(distance))
				c.flip(damaged, blobFiles)
				c.awaitLog(damaged, "has been quarantined")
				c.elapse(time.Duration(step) * distance)
				down.Kill()
				c.checkServes()
				c.start(down)
			})
		})
	}
}

// A replica that cannot run is rebuilt from the only other one. Promise S7
func TestDamageWithANodeDown(t *testing.T) {
	for name, pattern := range map[string]string{"block": blobFiles, "data": dataPointer, "system": systemPointer} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3}, func(c *cluster) {
				n, down := c.Nodes()[0], c.Nodes()[2]
				c.stop(down)
				c.stop(n)
				c.flip(n, pattern)
				c.must(n.Start(c.ctx))
				c.checkServes()
				c.checkPrice(n)
				c.awaitLog(n, "was rebuilt from an intact replica")
				c.checkServes()
				c.start(down)
			})
		})
	}
}

// The only intact state returns late, and lacks writes from before the last snapshots of the others. Promises D1, S7
func TestRebuildFromALaggingReplica(t *testing.T) {
	for name, pattern := range map[string]string{"block": blobFiles, "data": dataPointer, "system": systemPointer} {
		for _, nodes := range []int{3, 4} {
			t.Run(fmt.Sprint(name, nodes), func(t *testing.T) {
				withPrice(t, rig.Config{Nodes: nodes, Flags: slices.Concat(frequentScrubs, frequentSnapshots, []string{"--snapshot-catchup-entries", "1000"})}, func(c *cluster) {
					if nodes > 3 {
						_, err := c.Place(c.ctx, 3)
						c.must(err)
					}
					hosts, err := c.Hosts(c.ctx, rig.DefaultShard)
					c.must(err)
					two, lagging := hosts[:2], hosts[2]
					c.stop(lagging)
					c.put("order", "paid")
					c.must(c.client.MoveLeader(c.ctx, two[0].Name(), rig.DefaultShard))
					c.must(c.client.MoveLeader(c.ctx, two[1].Name(), rig.DefaultShard))
					c.fill(250)
					c.checkServes()
					for _, n := range two {
						c.stop(n)
						c.flip(n, pattern)
					}
					c.must(errors.Join(two[0].Start(c.ctx), two[1].Start(c.ctx)))
					c.elapse(20 * time.Second)
					c.start(lagging)
					kv, err := c.client.Get(c.ctx, "order")
					if c.must(err); kv.String() != "paid" {
						t.Errorf("the order is %q", kv)
					}
				})
			})
		}
	}
}

// A state that the logs cannot update replaces nothing, and the advice names the loss. Promise S7
func TestIntactStateIsTooOld(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3, Flags: slices.Concat(frequentSnapshots, []string{"--snapshot-catchup-entries", "10"})}, func(c *cluster) {
		two, lagging := c.Nodes()[:2], c.Nodes()[2]
		c.stop(lagging)
		c.elapse(10 * time.Second)
		c.fill(250)
		for _, n := range two {
			c.stop(n)
			c.flip(n, dataPointer)
		}
		c.must(errors.Join(two[0].Start(c.ctx), two[1].Start(c.ctx)))
		c.awaitProblem(two[0], "start n3, and the rebuild continues by itself")
		c.must(lagging.Start(c.ctx))
		c.awaitProblem(two[0], "--force-new-cluster, which can lose acknowledged writes")
		if replaced := slices.Concat(c.files(two[0], "damaged/*"), c.files(two[1], "damaged/*")); len(replaced) > 0 {
			t.Fatalf("files were replaced: %v", replaced)
		}
		c.flip(two[0], dataPointer)
		c.must(c.Healthy(c.ctx))
	})
}

// A single node serves its intact data after a scrub and a restart, and never the damaged value. Promise S7
func TestSingleNodeOutlivesItsScrub(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 1, Flags: frequentScrubs}, func(c *cluster) {
		n := c.Nodes()[0]
		end := c.load(c.client)
		c.flip(n, blobFiles)
		c.awaitProblem(n, degraded)
		c.must(n.AwaitScrubs(c.ctx, 2))
		end(500 * time.Millisecond)
		ctx, cancel := context.WithTimeout(c.ctx, 5*time.Second)
		defer cancel()
		if kv, err := c.client.Get(ctx, "price"); err == nil || errors.Is(err, conclave.ErrKeyNotFound) {
			t.Fatalf("the read returned %.9q and %v", kv, err)
		}
		<-n.Exited()
		c.must(n.Start(c.ctx))
		c.checkServes()
		c.flip(n, blobFiles)
		c.must(c.Healthy(c.ctx))
	})
}

// The log's store reads its old tables only to compact them, here long before a scrub.
// A burst of writes stalls the store, which then cannot close.
func TestFailedCompactionChecksTheLog(t *testing.T) {
	for name, pause := range map[string]time.Duration{"steady": 300 * time.Millisecond, "burst": 0} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: []string{"--corrupt-check-time", "0", "--memory-limit", "128MiB"}}, func(c *cluster) {
				n, down := c.Nodes()[2], c.Nodes()[1]
				c.must(c.client.MoveLeader(c.ctx, "n1", 0))
				c.elapse(5 * time.Second) // for the check after the start
				c.stop(down)              // which delays the rebuild
				c.flip(n, logTables)
				for err := error(nil); err == nil && (pause == 0 || !n.Logged("the Raft log cannot be rebuilt yet")); c.elapse(pause) {
					ctx, cancel := context.WithTimeout(c.ctx, 2*time.Second)
					_, err = c.client.Put(ctx, "large", string(make([]byte, 512<<10)))
					cancel()
				}
				c.awaitLog(n, "the Raft log cannot be rebuilt yet")
				c.must(down.Start(c.ctx))
				if pause == 0 {
					c.elapse(30 * time.Second)
				}
				c.await("the rebuild", func() bool {
					if n.Logged("the Raft log on disk is unreliable") { // Raft has read the damage, or stalled
						<-n.Exited()
						c.must(n.Start(c.ctx))
					}
					return n.Logged("rejoins its cluster")
				})
				c.must(c.Healthy(c.ctx))
			})
		})
	}
}

func TestStartWithoutLogNamesTheRescue(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: nodes}, func(c *cluster) {
				for _, n := range c.Nodes() {
					c.stop(n)
				}
				n := c.Nodes()[0]
				c.must(os.Rename(n.Dir()+"/raft", n.Dir()+"/away"))
				c.must(n.Start(c.ctx))
				c.awaitLog(n, "conclave snapshot save --data-dir "+n.Dir())
				n.Kill()
				c.must(os.Rename(n.Dir()+"/away", n.Dir()+"/raft"))
				c.start(c.Nodes()...)
			})
		})
	}
}
