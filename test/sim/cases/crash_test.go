//go:build linux && amd64

package cases

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	core "github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/node"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/simtest"
	"github.com/conclavehq/conclave/test/sim/world"
)

// stride is the number of consecutive seeds that together try every disk call.
const stride = 32

// crashing runs an operation with a power loss of a node ahead, and reports whether that was reached.
type crashing func(n *rig.Node, operation func()) (crashed bool)

// atEachCall repeats a round, with the power loss at ever later disk calls, until it is no longer reached.
func (c *cluster) atEachCall(round func(crashing)) {
	call := 1 + int(simtest.Seed()%stride)
	for crashed := true; crashed; call += stride {
		round(func(n *rig.Node, operation func()) bool {
			crashed = false
			defer n.Disk().(rig.SimulatedDisk).PowerLossAt(call, func(what string) {
				crashed = true
				c.t.Logf("%s loses power before its call %d: %s", n.Name(), call, what)
			})()
			operation()
			return crashed
		})
	}
	if call <= 2*stride {
		c.t.Error("the operation has made hardly any disk call")
	}
}

// fill writes so many entries, with values for tables and for blob files.
func (c *cluster) fill(entries int) {
	for i := range entries {
		c.put(fmt.Sprint("k/", i), strings.Repeat("v", 1+2000*(i%50/49)))
	}
}

// A node starts, receives a snapshot, and then saves one of its own. Promise S1.
func TestCrashInSnapshot(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		c.atEachCall(func(try crashing) {
			n := c.follower()
			before := c.database(n)
			n.Kill()
			c.elapse(5 * time.Second) // for so long, the leader keeps its log for a replica that was rebuilt
			c.fill(350)
			if try(n, func() {
				if c.must(n.Start(c.ctx)); c.Healthy(c.ctx) == nil {
					c.fill(150)
				}
			}) {
				<-n.Exited()
				c.start(n)
			}
			if c.checkHashes(); c.database(n) == before {
				t.Fatal("the follower has caught up from the log")
			}
		})
	})
}

// An fsync fails while a node switches to the database of a snapshot. The next start finds no damage, and
// makes CURRENT durable before it deletes the other database.
func TestFailedSyncInSnapshot(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3, Flags: frequentSnapshots}, func(c *cluster) {
		for _, name := range []string{"CURRENT.new", "."} {
			n, replica := c.follower(), fmt.Sprint("sm/", rig.DefaultShard, "-*")
			disk, dir := n.Disk().(rig.SimulatedDisk), c.files(n, replica)[0]
			n.Kill()
			c.elapse(5 * time.Second)
			c.fill(350)
			switching := false
			cancel := disk.FailSyncs(func(path string) bool {
				switching = switching || path == filepath.Join(dir, "CURRENT.new")
				return switching && path == filepath.Join(dir, name)
			})
			c.must(n.Start(c.ctx))
			select {
			case <-n.Exited():
			case <-time.After(time.Minute):
				t.Fatalf("the node runs after a failed fsync of %q", name)
			}
			cancel()

			cancel = disk.FailSyncs(func(path string) bool { return path == dir })
			c.must(n.Start(c.ctx))
			c.elapse(5 * time.Second)
			n.Kill()
			cancel()
			if databases := c.files(n, replica+"/db-*"); len(databases) != 2 {
				t.Fatalf("CURRENT is not durable, but the databases are %v", databases)
			}

			c.must(disk.PowerLoss())
			c.start(n)
			c.checkHashes()
			if rebuilt := c.files(n, "damaged/*"); len(rebuilt) > 0 {
				t.Fatalf("the node has replaced its data: %v", rebuilt)
			}
		}
	})
}

func TestCrashInMove(t *testing.T) {
	for i, role := range []string{"source", "destination"} {
		t.Run(role, func(t *testing.T) {
			simulate(t, rig.Config{Nodes: 4, Flags: frequentSnapshots}, func(c *cluster) {
				_, err := c.Place(c.ctx, 3)
				c.must(err)
				c.fill(350)
				c.atEachCall(func(try crashing) {
					hosts, err := c.Hosts(c.ctx, rig.DefaultShard)
					c.must(err)
					from, to := c.leader(), c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return !slices.Contains(hosts, n) })]
					if victim := []*rig.Node{from, to}[i]; try(victim, func() {
						_ = c.at(c.Nodes()[0]).MoveShard(c.ctx, rig.DefaultShard, from.Name(), to.Name()) // checked below
						_ = c.Settled(c.ctx)
					}) {
						<-victim.Exited()
						c.start(victim)
					}
					c.must(c.Settled(c.ctx))
					if hosts, err := c.Hosts(c.ctx, rig.DefaultShard); !slices.Contains(hosts, to) {
						t.Fatalf("the replica has not moved to %s: %v", to.Name(), err)
					}
					c.checkHashes()
				})
			})
		})
	}
}

// An interrupted restore of a cluster is complete, or can be repeated without cleaning up.
func TestCrashInRestore(t *testing.T) {
	const keys = 100
	simulate(t, rig.Config{Nodes: 1}, func(c *cluster) {
		c.fill(keys)
		var backup bytes.Buffer
		c.must(c.client.Backup(c.ctx, &backup, nil))
		n, settings := c.Nodes()[0], config.Default()
		settings.DataDir, settings.Name = n.Dir(), n.Name()
		settings.InitialCluster, settings.InitialAdvertisePeerURLs = n.Name()+"="+n.PeerURL(), n.PeerURL()
		restore := func() {
			c.backend.Host(n.Name()).Start(world.Program{Main: func(ctx context.Context) int {
				if err := node.Restore(ctx, settings, zerolog.Nop(), bytes.NewReader(backup.Bytes())); err != nil {
					t.Error(err)
				}
				return 0
			}}).Wait()
			c.must(n.Disk().PowerLoss()) // a completed restore is durable
		}
		c.atEachCall(func(try crashing) {
			n.Kill()
			c.must(fileutil.RemoveAll(n.Dir()))
			if try(n, func() {
				if restore(); core.CheckEmpty(n.Dir()) != nil {
					c.must(n.Start(c.ctx)) // the first start completes it
					_ = c.Healthy(c.ctx)
				}
			}) && core.CheckEmpty(n.Dir()) == nil {
				restore()
			}
			n.Kill()
			c.start(n)
			res, err := c.at(n).Range(c.ctx, "k/", conclave.WithPrefix())
			if c.must(err); len(res.KVs) != keys {
				t.Fatalf("%d keys, want %d", len(res.KVs), keys)
			}
		})
	})
}
