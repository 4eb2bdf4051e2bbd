//go:build linux && amd64

package cases

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk/damage"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

const (
	blobFiles     = "sm/2-*/db-*/*.blob"
	systemPointer = "sm/1-*/CURRENT"
	logFiles      = "raft/*/*/logdb-0/*.log"
	rebuilt       = "was rebuilt from the majority"
)

// price is large enough for a blob file, and incompressible.
var price = func() string {
	padding := make([]byte, 4000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(padding)
	return "PRICE=100" + string(padding)
}()

// withPrice is simulate with a value in a blob file of each node, and in none of their caches.
func withPrice(t *testing.T, cfg rig.Config, test func(*cluster)) {
	simulate(t, cfg, func(c *cluster) {
		c.put("price", price)
		for _, n := range c.Nodes() {
			defer n.ExpectQuarantines("")()
			c.must(c.Healthy(c.ctx))
			c.stop(n)
			c.start(n)
		}
		test(c)
		for _, n := range c.Nodes() {
			c.checkPrice(n)
		}
	})
}

func (c *cluster) stop(n *rig.Node) {
	n.Terminate()
	<-n.Exited()
}

func (c *cluster) checkPrice(n *rig.Node) {
	c.t.Helper()
	kv, err := c.at(n).Get(c.ctx, "price")
	if c.must(err); kv.String() != price {
		c.t.Fatalf("%s returns %.9q", n.Name(), kv)
	}
}

func (c *cluster) files(n *rig.Node, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(n.Dir(), pattern))
	c.must(err)
	return files
}

// flip inverts a byte at the start of each file that matches. A second call undoes that.
func (c *cluster) flip(n *rig.Node, pattern string) {
	c.t.Helper()
	if len(c.files(n, pattern)) == 0 {
		c.t.Fatalf("%s has no %s", n.Name(), pattern)
	}
	for _, path := range c.files(n, pattern) {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		c.must(err)
		var b [1]byte
		_, _ = file.ReadAt(b[:], 1) // it may be empty
		_, err = file.WriteAt([]byte{^b[0]}, 1)
		c.must(errors.Join(err, file.Sync(), file.Close()))
	}
}

func (c *cluster) await(what string, happened func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); !happened(); c.elapse(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("timeout: %s", what)
		}
	}
}

func (c *cluster) awaitLog(n *rig.Node, text string) {
	c.t.Helper()
	c.await(n.Name()+" logs "+text, func() bool { return n.Logged(text) })
}

func (c *cluster) awaitProblem(at *rig.Node, text string) {
	c.t.Helper()
	client := c.at(at)
	c.await(at.Name()+" reports "+text, func() bool {
		status, err := client.Status(c.ctx, at.ClientURL())
		return err == nil && strings.Contains(strings.Join(status.Problems, "\n"), text)
	})
}

// Whatever meets the damage first, the node keeps running, and its clients notice nothing. Promise S7
func TestDamageWhileRunning(t *testing.T) {
	for name, meet := range map[string]func(*cluster, *rig.Node){
		"read":  (*cluster).checkPrice,
		"apply": func(c *cluster, _ *rig.Node) { c.put("price", price) },
		"hash":  func(c *cluster, _ *rig.Node) { c.checkHashes() },
		"backup": func(c *cluster, n *rig.Node) {
			if c.at(n).Backup(c.ctx, io.Discard, nil) != nil {
				c.must(c.at(n).Backup(c.ctx, io.Discard, nil))
			}
		},
		"watch": func(c *cluster, n *rig.Node) {
			for event, err := range c.at(n).Watch(c.ctx, "price", conclave.FromRevision(1)) {
				if c.must(err); event.KV.String() == price {
					return
				}
				c.t.Fatalf("the watch returns %.9q", event.KV)
			}
		},
	} {
		for role, choose := range map[string]func(*cluster) *rig.Node{"leader": (*cluster).leader, "follower": (*cluster).follower} {
			t.Run(strings.ReplaceAll(name, "/", "")+" at the "+role, func(t *testing.T) {
				withPrice(t, rig.Config{Nodes: 3}, func(c *cluster) {
					n := choose(c)
					end := c.load(c.at(n))
					c.flip(n, blobFiles)
					meet(c, n)
					c.awaitLog(n, rebuilt)
					c.must(c.Healthy(c.ctx))
					end(500 * time.Millisecond)
					if len(c.files(n, "damaged/2-*/2-*/db-*/*.blob")) == 0 {
						t.Error("the damaged files were not kept")
					}
				})
			})
		}
	}
}

// fileName matches the part of a path that names the state of a shard, or a number.
var fileName = regexp.MustCompile(`^sm/[0-9]+|[0-9][0-9A-F]*`)

// filePatterns returns a pattern for each kind of file that a stopped node has, with the states of the system
// shard and of the default shard first. It fails the test if the fault F19 does not know a file.
func (c *cluster) filePatterns(n *rig.Node) (patterns []string) {
	var known []string
	for _, kind := range damage.Kinds() {
		files, err := damage.Files(n.Dir(), kind)
		c.must(err)
		known = append(known, files...)
	}
	var states []string
	c.must(filepath.WalkDir(n.Dir(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		pattern := fileName.ReplaceAllStringFunc(strings.TrimPrefix(path, n.Dir()+"/"), func(part string) string {
			if strings.HasPrefix(part, "sm/") {
				return part
			}
			return "*"
		})
		switch {
		case strings.HasPrefix(pattern, "sm/1-"), strings.HasPrefix(pattern, "sm/2-"):
			states = append(states, pattern)
		case strings.HasPrefix(pattern, "sm/"):
			return nil
		default:
			patterns = append(patterns, pattern)
		}
		if !slices.ContainsFunc(c.files(n, pattern), func(file string) bool { return slices.Contains(known, file) }) {
			c.t.Errorf("package damage has no kind for %s", pattern)
		}
		return nil
	}))
	slices.Sort(states)
	slices.Sort(patterns)
	return slices.Compact(append(states, patterns...))
}

// Each kind of file is damaged in turn. The node recovers without a command, and no client notices. Promise S7
func TestDamageOfEachFile(t *testing.T) {
	for name, wound := range map[string]func(*rand.Rand, string) (damage.Wound, error){
		"flip": damage.Flip, "truncate": damage.Truncate, "delete": damage.Delete,
	} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: append([]string{"--corrupt-check-time", "1s"}, frequentSnapshots...)}, func(c *cluster) {
				n, random := c.leader(), rand.New(rand.NewPCG(simtest.Seed(), 0))
				markers := func() []string {
					files, err := damage.Files(n.Dir(), damage.Marker)
					c.must(err)
					return files
				}
				recovers := func() {
					c.must(n.Start(c.ctx))
					c.must(n.WaitReady(c.ctx))
					c.checkPrice(n)
					c.must(n.AwaitScrubs(c.ctx, 1))
					c.must(c.Healthy(c.ctx))
					c.checkHashes()
					c.stop(n)
					c.must(fileutil.RemoveAll(filepath.Join(n.Dir(), "damaged")))
				}
				end := c.load(c.client)
				c.fill(250)
				c.stop(n)
				c.flip(n, "sm/2-*/CURRENT") // only a rebuilt state has the file copied
				recovers()
				for _, pattern := range c.filePatterns(n) {
					for len(c.files(n, pattern)) == 0 { // a node that has replaced itself has no snapshots yet
						c.start(n)
						c.fill(250)
						c.stop(n)
					}
					path := slices.Max(c.files(n, pattern))
					if name != "delete" && slices.Contains(markers(), path) {
						continue
					}
					if pattern == "identity" { // only a running node can write it again
						c.start(n)
					}
					done, err := wound(random, path)
					c.must(err)
					if c.t.Log(done); pattern == "identity" {
						c.must(n.AwaitScrubs(c.ctx, 2))
						c.stop(n)
					}
					recovers()
				}
				c.start(n)
				end(3 * time.Second)
			})
		})
	}
}

// Dragonboat syncs a replica just after its start.
func TestDamageDuringReplay(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3}, func(c *cluster) {
		n := c.follower()
		for range 3 {
			c.put("price", price)
			c.elapse(time.Second)
			n.Kill()
			c.flip(n, blobFiles)
			c.start(n)
			c.awaitLog(n, rebuilt)
		}
	})
}

// Promises S2, S7
func TestDamageWithPlacement(t *testing.T) {
	for _, nodes := range []int{3, 4} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: nodes, Flags: []string{"--corrupt-check-time", "2s"}}, func(c *cluster) {
				_, err := c.Place(c.ctx, 3)
				c.must(err)
				end := c.load(c.client)
				for _, pattern := range []string{blobFiles, systemPointer, logFiles} {
					n := c.leader()
					c.stop(n)
					c.flip(n, pattern)
					c.must(n.Start(c.ctx))
					c.awaitLog(n, "check the disk")
					c.must(c.Healthy(c.ctx))
					c.must(c.Settled(c.ctx))
					c.checkHashes()
				}
				end(3 * time.Second)
			})
		})
	}
}

// The quarantine of a diverged leader survives a restart, and nothing is rebuilt without a quorum. Promise S7
func TestDivergedReplica(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3}, func(c *cluster) {
		odd, other := c.Nodes()[0], c.Nodes()[1]
		c.stop(odd)
		c.must(damage.Forge(odd.Dir(), "PRICE=100", "PRICE=900"))
		c.start(odd)
		c.must(c.client.MoveLeader(c.ctx, odd.Name(), rig.DefaultShard))
		_, err := c.at(other).CompareHashes(c.ctx)
		c.must(err)
		odd.Kill()
		other.Kill()
		c.must(odd.Start(c.ctx))
		c.awaitProblem(c.Nodes()[2], "differs from the majority and is quarantined; it cannot be rebuilt yet, because only 1 of the 3")
		kv, err := c.at(odd).Get(c.ctx, "price", conclave.Serializable(0))
		if c.must(err); kv.String() != price {
			t.Fatalf("the quarantined node returns %.9q", kv)
		}
		c.start(other)
	})
}

// A move does not give a diverged leader a majority. Promise S7
func TestMoveFromDivergedLeader(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 4, Flags: frequentSnapshots}, func(c *cluster) {
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		hosts, err := c.Hosts(c.ctx, rig.DefaultShard)
		c.must(err)
		odd, to := hosts[0], c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return !slices.Contains(hosts, n) })]
		c.stop(odd)
		c.must(damage.Forge(odd.Dir(), "PRICE=100", "PRICE=900"))
		c.start(odd)
		c.fill(350)
		c.must(c.client.MoveLeader(c.ctx, odd.Name(), rig.DefaultShard))
		c.must(c.at(c.Nodes()[0]).MoveShard(c.ctx, rig.DefaultShard, hosts[1].Name(), to.Name())) // Settled asks that node
		c.must(c.Settled(c.ctx))
		if hosts, err := c.Hosts(c.ctx, rig.DefaultShard); !slices.Contains(hosts, to) {
			t.Fatalf("the replica has not moved to %s: %v", to.Name(), err)
		}
	})
}

// With two damaged logs, or two states that differ without a checksum error, nothing is overwritten. Promise S7
func TestTwoDamagedReplicas(t *testing.T) {
	for name, test := range map[string]struct {
		toggle  func(c *cluster, n *rig.Node, undo bool)
		problem string
	}{
		"logs": {func(c *cluster, n *rig.Node, _ bool) { c.flip(n, "raft/*/*/logdb-0/CURRENT") }, "damaged Raft log"},
		"values": {func(c *cluster, n *rig.Node, undo bool) {
			from, to := "PRICE=100", "PRICE=9"+n.Name()
			if undo {
				from, to = to, from
			}
			c.must(damage.Forge(n.Dir(), from, to))
		}, "there is no majority"},
	} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: []string{"--corrupt-check-time", "2s"}}, func(c *cluster) {
				two := c.Nodes()[:2]
				for _, n := range two {
					c.stop(n)
					test.toggle(c, n, false)
				}
				c.must(errors.Join(two[0].Start(c.ctx), two[1].Start(c.ctx)))
				c.awaitProblem(c.Nodes()[2], test.problem)
				c.elapse(30 * time.Second)
				for _, n := range c.Nodes() {
					if replaced := c.files(n, "damaged/*"); len(replaced) > 0 {
						t.Fatalf("files were replaced: %v", replaced)
					}
				}
				c.stop(two[0])
				test.toggle(c, two[0], true)
				c.start(two[0])
			})
		})
	}
}

// Nodes with damaged logs keep the quorum, and are replaced one at a time. Promise S7
func TestDamagedLogsKeepTheQuorum(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3, Flags: []string{"--corrupt-check-time", "2s"}}, func(c *cluster) {
		two := c.Nodes()[1:]
		running, down := two[0], two[1]
		c.must(c.client.MoveLeader(c.ctx, "n1", 0)) // a leader would read the damage, and exit
		c.stop(down)
		end := c.load(c.client)
		for _, n := range two {
			c.flip(n, "raft/*/*/logdb-0/*.sst")
		}
		c.awaitProblem(running, running.Name()+" has a damaged Raft log")
		c.elapse(15 * time.Second)
		c.start(down)
		for _, n := range two {
			c.awaitLog(n, "rejoins its cluster")
		}
		end(3 * time.Second)
	})
}

func TestFailingDiskIsNotRebuiltForever(t *testing.T) {
	withPrice(t, rig.Config{Nodes: 3, Flags: []string{"--corrupt-check-time", "1s"}}, func(c *cluster) {
		n := c.follower()
		c.must(c.client.MoveLeader(c.ctx, n.Name(), 1))
		for i := range 3 {
			c.flip(n, blobFiles)
			c.await("a rebuild", func() bool { return len(c.files(n, "damaged/2-*")) > i })
			c.must(c.Healthy(c.ctx))
		}
		c.flip(n, blobFiles)
		c.awaitProblem(c.leader(), "conclave member replace "+n.Name())
		if kept := c.files(n, "damaged/*/*"); len(kept) != 1 {
			t.Errorf("the node keeps %v", kept)
		}
		c.checkPrice(n)
		c.await("another leader of the system shard", func() bool {
			leader, err := c.LeaderOf(c.ctx, 1)
			return err == nil && leader != n
		})
		if err := c.client.MoveLeader(c.ctx, n.Name(), 0); !strings.Contains(fmt.Sprint(err), "is quarantined") {
			t.Errorf("the transfer to the quarantined node returned %v", err)
		}
		c.must(os.RemoveAll(filepath.Join(n.Dir(), "damaged")))
		c.must(c.Healthy(c.ctx))
	})
}

func TestCrashInRebuild(t *testing.T) {
	for name, pattern := range map[string]string{"state": "sm/2-*/CURRENT", "system": systemPointer, "log": "raft/*/*/logdb-0/CURRENT"} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3}, func(c *cluster) {
				c.atEachCall(func(try crashing) {
					n := c.follower()
					n.Kill()
					c.flip(n, pattern)
					c.must(fileutil.RemoveAll(filepath.Join(n.Dir(), "damaged")))
					c.fill(5)
					if try(n, func() {
						c.must(n.Start(c.ctx))
						_ = c.Healthy(c.ctx) // checked below
					}) {
						<-n.Exited()
						c.start(n)
					}
					c.checkHashes()
				})
			})
		})
	}
}
