package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// require skips a test whose software is missing, except in CI.
func require(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		_, err := exec.LookPath(program)
		if err != nil && os.Getenv("CI") == "" {
			t.Skipf("see make test/compat in docs/contributing/testing.md: %v", err)
		}
		testkit.Must(t, err)
	}
}

func install(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(testkit.Within(t, 5*time.Minute), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// startCluster returns a cluster with etcd's token lifetime and retention, and a user who may use only keys.
func startCluster(t *testing.T) (*profile.Cluster, profile.User) {
	c := profile.ForTest(t, profile.Config{Flags: []string{"--auth-token-ttl", "300", "--auto-compaction-retention", "0"}})
	user, err := c.User(t.Context(), profile.ReadKeys, profile.WriteKeys)
	testkit.Must(t, err)
	return c, user
}

// maintain transfers leaderships and restarts each node, and calls check after each step. The system shard's
// term gets ahead of the data shard's, and then falls behind it.
func maintain(t *testing.T, c *profile.Cluster, check func(step string)) {
	check("the start")
	for round, shard := range []uint64{1, 2, 2} {
		for _, n := range c.Nodes {
			testkit.Eventually(t, rig.Patience, func(ctx context.Context) error { return c.Root.MoveLeader(ctx, n.Name, shard) })
		}
		check(fmt.Sprintf("round %d of the transfers", round+1))
	}
	for _, n := range c.Nodes {
		testkit.Must(t, n.Stop())
		check("the stop of " + n.Name)
		testkit.Must(t, n.Restart())
	}
	check("the rolling restart")
}
