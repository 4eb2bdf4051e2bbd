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

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Config adjusts a [Cluster]. The zero value is the profile as defined.
type Config struct {
	// Binary is the program to run instead of [launch.Conclave].
	Binary string
	// Flags are appended to those of every node, and override them.
	Flags []string
	// NodeFlags, if set, returns the first [Node.Flags] of the node with an index.
	NodeFlags func(node int) []string
	// Size is the number of founding nodes instead of [Nodes].
	Size int
}

// Cluster is the profile on loopback. Its methods are safe for concurrent use.
type Cluster struct {
	*Profile
	Nodes []*Node
	// Root is a client of the root user on the client ports. Close closes it.
	Root *conclave.Client

	dir string
	cfg Config
	// members has NAME=PEER-URL of each node.
	members []string

	mu    sync.Mutex
	users map[string]bool // those that User has created
}

// Start starts a cluster in a temporary directory and enables authentication. The
// caller must close it. Start suits TestMain; a test uses [ForTest].
func Start(cfg Config) (_ *Cluster, err error) {
	if cfg.Binary == "" {
		if cfg.Binary, err = launch.Conclave.Find(); err != nil {
			return nil, err
		}
	}
	c := &Cluster{cfg: cfg, users: make(map[string]bool)}
	if c.dir, err = os.MkdirTemp("", "conclave-profile-"); err != nil {
		return nil, err
	}
	if err := c.start(cfg); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// ForTest starts a cluster that ends with the test, and logs the end of the nodes'
// output if the test fails. It skips the test under -short.
func ForTest(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	c, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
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

func (c *Cluster) start(cfg Config) (err error) {
	if c.Profile, err = New(filepath.Join(c.dir, "certs")); err != nil {
		return err
	}
	for i := range cmp.Or(cfg.Size, Nodes) {
		c.members = append(c.members, fmt.Sprintf("n%d=%s", i+1, freeURL()))
	}
	for range c.members {
		if err := c.startNext(); err != nil {
			return err
		}
	}
	for _, n := range c.Nodes {
		if err := n.WaitReady(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), launch.Patience)
	defer cancel()
	if err := c.EnableAuth(ctx, c.Endpoints(ClientPort)); err != nil {
		return err
	}
	c.Root, err = c.Dial(ctx, ClientPort, Root())
	return err
}

// startNext starts the first of the members that has no node yet.
func (c *Cluster) startNext(extra ...string) error {
	i := len(c.Nodes)
	name, peerURL, _ := strings.Cut(c.members[i], "=")
	flags, err := c.ServerFlags(name, "127.0.0.1", "localhost")
	if err != nil {
		return err
	}
	n := &Node{Name: name, Dir: filepath.Join(c.dir, name), Binary: c.cfg.Binary, urls: map[Port]string{ClientPort: freeURL(), EtcdPort: freeURL()}}
	n.args = slices.Concat([]string{
		"server", "--name", name, "--data-dir", n.Dir, "--log-format", "json",
		"--listen-client-urls", n.URL(ClientPort), "--listen-etcd-urls", n.URL(EtcdPort),
		"--listen-peer-urls", peerURL, "--initial-cluster", strings.Join(c.members, ","),
	}, flags, c.cfg.Flags, extra)
	if c.cfg.NodeFlags != nil {
		n.Flags = c.cfg.NodeFlags(i)
	}
	if err := n.Start(); err != nil {
		return err
	}
	c.Nodes = append(c.Nodes, n)
	return nil
}

// Join starts a further node with a binary and flags, after add has made it a member, and waits until
// it is ready. No other method may run meanwhile.
func (c *Cluster) Join(binary string, add func(name, peerURL string), flags ...string) (*Node, error) {
	name, peerURL := fmt.Sprintf("n%d", len(c.members)+1), freeURL()
	add(name, peerURL)
	c.members, c.cfg.Binary = append(c.members, name+"="+peerURL), binary
	if err := c.startNext(append(flags, "--initial-cluster-state", "existing")...); err != nil {
		return nil, err
	}
	n := c.Nodes[len(c.Nodes)-1]
	return n, n.WaitReady()
}

func freeURL() string { return "https://" + launch.Addresses(1)[0] }

// Close kills the nodes and removes their data.
func (c *Cluster) Close() error {
	if c.Root != nil {
		_ = c.Root.Close() // its sessions end with the cluster
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	return os.RemoveAll(c.dir)
}

// Endpoints returns the URLs of all nodes on a port.
func (c *Cluster) Endpoints(port Port) []string {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.URL(port))
	}
	return urls
}

// User returns [UserFor] the tasks, and creates that user on first use.
func (c *Cluster) User(ctx context.Context, tasks ...Task) (User, error) {
	u := UserFor(tasks...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.users[u.Name] {
		if err := u.Create(ctx, c.Root); err != nil {
			return User{}, err
		}
		c.users[u.Name] = true
	}
	return u, nil
}

// Dial returns a client of an existing user for all nodes on a port. The caller closes it.
func (c *Cluster) Dial(ctx context.Context, port Port, u User, opts ...conclave.Option) (*conclave.Client, error) {
	return conclave.Dial(ctx, c.Endpoints(port), append(c.DialOptions(u), opts...)...)
}

// Client returns a client with the smallest role for the tasks. It ends with the test.
func (c *Cluster) Client(t testing.TB, port Port, tasks ...Task) *conclave.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	u, err := c.User(ctx, tasks...)
	if err != nil {
		t.Fatal(err)
	}
	client, err := c.Dial(ctx, port, u)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() }) // the test may have stopped the nodes
	return client
}

// CLIEnv is [Profile.Env] with the endpoints of all nodes on a port.
func (c *Cluster) CLIEnv(port Port, u User) []string {
	return append(c.Env(u), "CONCLAVE_ENDPOINTS="+strings.Join(c.Endpoints(port), ","))
}
