package released

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// firstRelease has no authentication, cluster backups, shared locks, counters, barriers,
// partitions, rate limiters or schedules.
const firstRelease = "8621430"

// since reports whether a release is the release first, or a later one.
func since(release, first string) bool {
	return slices.Index(launch.Releases(), release) >= slices.Index(launch.Releases(), first)
}

// hasRetention reports whether a release can store retained jobs, lanes and presence.
func hasRetention(release string) bool { return since(release, "431b9a69") }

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

// cluster is an open cluster whose nodes may each run any version.
type cluster struct {
	*testing.T
	nodes []*profile.Node
	// urls are the endpoints that its clients use.
	urls []string
}

func newCluster(t *testing.T, size int) *cluster {
	c := profile.Prepare(t, profile.Config{Open: true, Size: size})
	return &cluster{t, c.Nodes, c.Endpoints(profile.ClientPort)}
}

// startCluster starts a new cluster whose nodes all run one binary.
func startCluster(t *testing.T, size int, binary string) *cluster {
	t.Helper()
	c := profile.Prepare(t, profile.Config{Open: true, Size: size, Binary: binary})
	testkit.Must(t, c.Serve())
	return &cluster{t, c.Nodes, c.Endpoints(profile.ClientPort)}
}

func nodeName(node int) string { return fmt.Sprint("n", node+1) }

// start runs a binary on the data directory of a stopped node and waits until it serves.
func (c *cluster) start(node int, binary string) {
	c.Helper()
	c.spawn(node, binary)
	c.ready(node)
}

func (c *cluster) spawn(node int, binary string, flags ...string) {
	c.Helper()
	n := c.nodes[node]
	n.Binary, n.Flags = binary, flags
	testkit.Must(c, n.Start())
}

// restartAll kills all nodes, and only then starts them with a binary.
func (c *cluster) restartAll(binary string) {
	c.Helper()
	for _, node := range c.nodes {
		node.Kill()
	}
	for node := range c.nodes {
		c.spawn(node, binary)
	}
	for node := range c.nodes {
		c.ready(node)
	}
}

func (c *cluster) ready(node int) {
	c.Helper()
	testkit.Must(c, c.nodes[node].WaitReady())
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
