package released

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// firstRelease has no authentication, cluster backups, shared locks, counters, barriers,
// partitions, rate limiters or schedules.
const firstRelease = "8621430"

// eachRelease runs a parallel subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, release string)) {
	t.Parallel()
	for _, release := range launch.Releases() {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// cluster is a set of node processes, each of which may run any version.
type cluster struct {
	*testing.T
	dir            string
	urls, peerURLs []string
	nodes          []*launch.Process
}

func newCluster(t *testing.T, size int) *cluster {
	return &cluster{T: t, dir: t.TempDir(), urls: launch.URLs(size), peerURLs: launch.URLs(size), nodes: make([]*launch.Process, size)}
}

// startCluster starts a new cluster whose nodes all run one binary.
func startCluster(t *testing.T, size int, binary string) *cluster {
	t.Helper()
	c := newCluster(t, size)
	for i := range size {
		c.spawn(i, binary)
	}
	for i := range size {
		c.ready(i)
	}
	return c
}

func nodeName(node int) string { return fmt.Sprint("n", node+1) }

// identity returns the flags that both `server` and `snapshot restore` need for a node.
func (c *cluster) identity(node int) []string {
	var peers []string
	for i, url := range c.peerURLs {
		peers = append(peers, nodeName(i)+"="+url)
	}
	return []string{"--name", nodeName(node), "--data-dir", filepath.Join(c.dir, nodeName(node)), "--initial-cluster", strings.Join(peers, ",")}
}

// start runs a binary on the data directory of a stopped node and waits until it serves.
func (c *cluster) start(node int, binary string) {
	c.Helper()
	c.spawn(node, binary)
	c.ready(node)
}

func (c *cluster) spawn(node int, binary string, flags ...string) {
	c.Helper()
	args := []string{"server", "--listen-client-urls", c.urls[node], "--listen-peer-urls", c.peerURLs[node], "--log-format", "json"}
	p, err := launch.Start(exec.Command(binary, slices.Concat(args, c.identity(node), flags)...))
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() {
		p.Kill()
		if c.Failed() && c.nodes[node] == p {
			c.Logf("log of %s:\n%s", nodeName(node), p.Tail())
		}
	})
	c.nodes[node] = p
}

func (c *cluster) ready(node int) {
	c.Helper()
	if err := c.nodes[node].WaitReady(); err != nil {
		c.Fatal(err)
	}
}

// command returns a CLI command that connects to all nodes.
func (c *cluster) command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(binary, append([]string{"--timeout", "30s", "--endpoints", strings.Join(c.urls, ",")}, args...)...)
	cmd.Env = launch.Environment()
	return cmd
}

// must runs a CLI command that must succeed, and returns its output.
func (c *cluster) must(binary string, args ...string) string {
	c.Helper()
	out, err := c.command(binary, args...).CombinedOutput()
	if err != nil {
		c.Fatalf("%v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// await polls until a condition holds.
func (c *cluster) await(what string, done func() bool) {
	c.Helper()
	for began := time.Now(); !done(); pause.For(c.Context(), 20*time.Millisecond) {
		if time.Since(began) > launch.Patience {
			c.Fatalf("timed out waiting for %s", what)
		}
	}
}
