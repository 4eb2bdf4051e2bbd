//go:build linux && amd64

package cases

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim/backend"
	"github.com/conclavehq/conclave/test/sim/simtest"
	"github.com/conclavehq/conclave/test/sim/world"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// cluster fails its test on any error.
type cluster struct {
	*rig.Cluster
	t       *testing.T
	ctx     context.Context
	world   *world.World
	backend *backend.Backend
	client  *conclave.Client
}

// simulate runs a test with a new cluster, whose replicas must be equal afterward.
func simulate(t *testing.T, cfg rig.Config, test func(*cluster)) {
	t.Helper()
	simtest.Run(t, func(w *world.World) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		c := &cluster{t: t, ctx: ctx, world: w, backend: backend.New(w, spec.Sim{})}
		cfg.Backend, cfg.Dir, cfg.Disks, cfg.DiskBytes = c.backend, world.WorkDir+"/nodes", true, 1<<30
		var err error
		c.Cluster, err = rig.Start(ctx, cfg)
		c.must(err)
		defer func() {
			for _, n := range c.Nodes() {
				if t.Failed() {
					t.Logf("%s: %q", n.Name(), n.LastLog(10))
				}
			}
		}()
		c.client, err = c.Dial(ctx)
		c.must(err)
		test(c)
		c.checkHashes()
		for _, n := range c.Nodes() {
			if lines := n.Quarantines(); len(lines) > 0 {
				t.Errorf("%s was quarantined: %q", n.Name(), lines)
			}
		}
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("at %v: %v", world.Now(), err)
	}
}

func (c *cluster) elapse(d time.Duration) { pause.For(c.ctx, d) }

// at returns a client of one node.
func (c *cluster) at(n *rig.Node, opts ...conclave.Option) *conclave.Client {
	c.t.Helper()
	client, err := conclave.Dial(c.ctx, []string{n.ClientURL()}, append(opts, conclave.WithFixedEndpoints())...)
	c.must(err)
	return client
}

func asRoot() conclave.Option { return conclave.WithUser("root", "secret") }

func (c *cluster) put(key, value string) {
	c.t.Helper()
	_, err := c.client.Put(c.ctx, key, value)
	c.must(err)
}

func (c *cluster) leader() *rig.Node {
	c.t.Helper()
	n, err := c.Leader(c.ctx)
	c.must(err)
	return n
}

func (c *cluster) follower() *rig.Node { return c.followers()[0] }

func (c *cluster) followers() []*rig.Node {
	leader := c.leader()
	return slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *rig.Node) bool { return n == leader })
}

// start starts nodes, and waits until the cluster is healthy.
func (c *cluster) start(nodes ...*rig.Node) {
	c.t.Helper()
	for _, n := range nodes {
		c.must(n.Start(c.ctx))
	}
	c.must(c.Healthy(c.ctx))
}

func (c *cluster) checkHashes() {
	c.t.Helper()
	shards, err := c.Hashes(c.ctx)
	c.must(err)
	for _, s := range shards {
		if !s.Equal {
			c.t.Fatalf("the replicas differ: %+v", s)
		}
	}
}

// database names the database of a node's replica of the default shard. A snapshot replaces it.
func (c *cluster) database(n *rig.Node) string {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(n.Dir(), "sm", fmt.Sprint(rig.DefaultShard, "-*"), "CURRENT"))
	if err != nil || len(files) != 1 {
		c.t.Fatalf("%v: %v", files, err)
	}
	name, err := os.ReadFile(files[0])
	c.must(err)
	return string(name)
}

// load holds a lock, and writes, reads and watches a key. end fails the test if a call has failed, the
// lock was lost, the watch has missed or repeated a change, or a write has taken longer than slowest.
func (c *cluster) load(client *conclave.Client) (end func(slowest time.Duration)) {
	session, err := client.NewSession(c.ctx, conclave.WithTTL(10*time.Second))
	c.must(err)
	hold, err := session.Mutex("held").Lock(c.ctx)
	c.must(err)
	first, err := client.Put(c.ctx, "k", "0")
	c.must(err)
	writing, stop := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	var longest time.Duration
	written := 0
	running.Go(func() {
		for value := ""; value != "end"; {
			written++
			if value = strconv.Itoa(written); !pause.For(writing, 20*time.Millisecond) {
				value = "end"
			}
			began := time.Now()
			_, err := client.Put(c.ctx, "k", value, hold.Guard())
			kv, read := client.Get(c.ctx, "k")
			if longest = max(longest, time.Since(began)); err != nil || kv.String() != value {
				c.t.Errorf("the put of %s: %v; the get: %q, %v", value, err, kv, read)
				return
			}
		}
	})
	running.Go(func() {
		next := 0
		for event, err := range client.Watch(c.ctx, "k", conclave.FromRevision(first)) {
			if value := event.KV.String(); value != strconv.Itoa(next) {
				if value != "end" || next != written {
					c.t.Errorf("the watch got %q, want %d: %v", value, next, err)
				}
				return
			}
			next++
		}
	})
	return func(slowest time.Duration) {
		c.t.Helper()
		stop()
		running.Wait()
		c.must(hold.Unlock(c.ctx))
		if c.t.Logf("the slowest write and read took %v", longest); longest > slowest {
			c.t.Errorf("that is more than %v", slowest)
		}
	}
}
