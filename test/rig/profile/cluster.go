package profile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Config adjusts a [Cluster]. The zero value is the production profile.
type Config struct {
	// Open leaves the server's defaults in place of the profile: no TLS, no users and no etcd port.
	Open bool
	// AsEtcd gives the nodes of an open cluster the command line of etcd.
	AsEtcd bool
	// EtcdPort gives the nodes of an open cluster an etcd port.
	EtcdPort bool
	// Binary is the program to run instead of [launch.Conclave].
	Binary string
	// Flags are appended to those of every node, and override them.
	Flags []string
	// NodeFlags, if set, returns the first [Node.Flags] of the node with an index.
	NodeFlags func(node int) []string
	// Size is the number of founding nodes instead of [Nodes].
	Size int
	// Names, if set, are those of the founding nodes, instead of n1 to nSize.
	Names []string
}

// Cluster is a set of node processes on loopback. Its methods for clients are safe for concurrent use.
type Cluster struct {
	// Profile is nil in an open cluster.
	*Profile
	Nodes []*Node
	// Root is a client of the root user on the client ports. Start and ForTest set it, and Close closes it.
	Root *conclave.Client

	dir       string
	temporary bool // Close removes dir
	cfg       Config
	// members has NAME=PEER-URL of each node.
	members []string

	mu    sync.Mutex
	users map[string]bool // those that User has created

	processesMu sync.Mutex
	processes   []*launch.Process
}

// ForTest starts a cluster that ends with the test, and logs the end of the nodes'
// output if the test fails. It skips the test under -short.
func ForTest(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	return testkit.Value(Start(cfg))(t).endWith(t)
}

// Prepare is ForTest for a test that adjusts the nodes first, or starts them one by one.
// It starts nothing, and never skips the test.
func Prepare(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	return testkit.Value(PrepareIn(t.TempDir(), cfg))(t).endWith(t)
}

// Alone is Prepare for an open cluster of one node, whose data is in dir.
func Alone(t testing.TB, dir string) *Node {
	t.Helper()
	n := Prepare(t, Config{Open: true, Size: 1}).Nodes[0]
	n.Dir = dir
	return n
}

func (c *Cluster) endWith(t testing.TB) *Cluster {
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("%s:\n%s", n.Name, n.Tail())
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// Start is ForTest for callers without a test, such as TestMain. The caller must close the cluster.
func Start(cfg Config) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "conclave-profile-")
	if err != nil {
		return nil, err
	}
	c, err := PrepareIn(dir, cfg)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	c.temporary = true
	if err := c.start(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// PrepareIn is Prepare for callers without a test. The caller must close the cluster.
func PrepareIn(dir string, cfg Config) (_ *Cluster, err error) {
	if cfg.Binary == "" {
		if cfg.Binary, err = launch.Conclave.Find(); err != nil {
			return nil, err
		}
	}
	c := &Cluster{dir: dir, cfg: cfg, users: make(map[string]bool)}
	if !cfg.Open {
		if c.Profile, err = New(filepath.Join(dir, "certs")); err != nil {
			return nil, err
		}
	}
	for range cmp.Or(len(cfg.Names), cfg.Size, Nodes) {
		if _, err := c.Add(); err != nil {
			return nil, err
		}
	}
	for _, n := range c.Nodes {
		n.InitialCluster = strings.Join(c.members, ",")
	}
	return c, nil
}

func (c *Cluster) start() (err error) {
	if err := c.Serve(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), launch.Patience)
	defer cancel()
	if !c.cfg.Open {
		if err := c.EnableAuth(ctx, c.Endpoints(ClientPort)); err != nil {
			return err
		}
	}
	c.Root, err = c.Dial(ctx, ClientPort, Root())
	return err
}

// Serve starts the nodes that are not running, and waits until all are ready.
func (c *Cluster) Serve() error {
	for _, n := range c.Nodes {
		if n.Runs() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := n.WaitReady(); err != nil {
			return err
		}
	}
	return nil
}

// Add prepares a further node. It neither starts it nor makes it a member.
func (c *Cluster) Add() (*Node, error) {
	n, err := c.nextNode()
	if err == nil {
		c.Nodes = append(c.Nodes, n)
	}
	return n, err
}

func (c *Cluster) nextNode() (_ *Node, err error) {
	i := len(c.members)
	name := fmt.Sprint("n", i+1)
	if i < len(c.cfg.Names) {
		name = c.cfg.Names[i]
	}
	n := &Node{Name: name, Dir: filepath.Join(c.dir, name), Binary: c.cfg.Binary, ClientURL: c.freeURL(), PeerURL: c.freeURL(), cluster: c}
	if !c.cfg.Open || c.cfg.EtcdPort {
		n.EtcdURL = c.freeURL()
	}
	if !c.cfg.Open {
		n.Env = []string{MemoryEnv()}
		if n.baseFlags, err = c.ServerFlags(name, "127.0.0.1", "localhost"); err != nil {
			return nil, err
		}
	}
	n.baseFlags = append(n.baseFlags, c.cfg.Flags...)
	if c.cfg.NodeFlags != nil {
		n.Flags = c.cfg.NodeFlags(i)
	}
	c.members = append(c.members, name+"="+n.PeerURL)
	n.InitialCluster = strings.Join(c.members, ",")
	return n, nil
}

// Join starts a further node with a binary and flags, after add has made it a member, and waits until
// it is ready.
func (c *Cluster) Join(binary string, add func(name, peerURL string), flags ...string) (*Node, error) {
	n, err := c.nextNode()
	if err != nil {
		return nil, err
	}
	add(n.Name, n.PeerURL)
	n.Binary, n.baseFlags = binary, slices.Concat(n.baseFlags, flags, []string{"--initial-cluster-state", "existing"})
	if err := n.Start(); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, n)
	return n, n.WaitReady()
}

// freeURL returns an unused loopback URL with the cluster's scheme.
func (c *Cluster) freeURL() string {
	if c.cfg.Open {
		return launch.URLs(1)[0]
	}
	return "https://" + launch.Addresses(1)[0]
}

// own makes Close kill a process.
func (c *Cluster) own(process *launch.Process) {
	c.processesMu.Lock()
	defer c.processesMu.Unlock()
	c.processes = append(slices.DeleteFunc(c.processes, func(p *launch.Process) bool { return !p.Runs() }), process)
}

// Close kills the nodes. After Start, it also removes their data.
func (c *Cluster) Close() error {
	if c.Root != nil {
		_ = c.Root.Close() // its sessions end with the cluster
	}
	c.processesMu.Lock()
	defer c.processesMu.Unlock()
	for _, p := range c.processes {
		p.Kill()
	}
	if !c.temporary {
		return nil
	}
	return os.RemoveAll(c.dir)
}
