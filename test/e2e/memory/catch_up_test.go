//go:build linux

package memory

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const limit = 128 << 20

func TestMain(m *testing.M) {
	rig.Enter()
	m.Run()
}

// A node that has missed twice its memory limit catches up in one start. The kernel ends it if it passes the limit.
func TestCatchUpWithinTheLimit(t *testing.T) {
	if err := rig.Capable(rig.Networks, rig.Limits); err != nil {
		t.Skip(err)
	}
	for _, test := range []struct {
		name               string
		shards, valueBytes int
		// The others have the same limit, or none, with which they keep more of their log.
		othersLimit int
	}{
		{"one shard", 1, 1 << 20, limit},
		{"from nodes without a limit", 1, 1 << 20, 0},
		{"smaller values", 1, 32 << 10, 0},
		{"twelve shards", 12, 512 << 10, limit},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx := testkit.Within(t, 5*time.Minute)
			c := testkit.Value(rig.Start(ctx, rig.Config{
				Binary: launch.Conclave.Path(t), Dir: t.TempDir(), Nodes: 3,
				Flags: []string{"--data-shards", strconv.Itoa(test.shards), "--memory-limit", flag(test.othersLimit)},
			}))(t)
			t.Cleanup(func() { testkit.Must(t, c.Close()) })
			late := c.Nodes()[2]
			clients := namespaces(ctx, t, c, test.shards)
			late.Kill()
			value := make([]byte, test.valueBytes)
			for i := range 2 * limit / len(value) {
				_, _ = rand.Read(value) // it never fails
				testkit.Eventually(t, time.Minute, func(ctx context.Context) error {
					_, err := clients[i%len(clients)].Put(ctx, strconv.Itoa(i), string(value))
					return err
				})
			}

			for _, n := range c.Nodes()[:2] {
				testkit.Must(t, n.LimitMemory(int64(test.othersLimit)))
			}
			testkit.Must(t, late.StartWith(ctx, "--memory-limit", flag(limit)))
			testkit.Must(t, late.LimitMemory(limit))
			began, peaks := time.Now(), make([]int, len(c.Nodes()))
			healthy := make(chan error, 1)
			go func() { healthy <- caughtUp(ctx, c, late) }()
			for len(healthy) == 0 {
				for i, n := range c.Nodes() {
					select {
					case <-n.Exited():
						t.Fatalf("%s has ended after %v, with peaks of %v MiB: %q", n.Name(), time.Since(began), peaks, n.LastLog(5))
					case <-time.After(5 * time.Millisecond):
						peaks[i] = max(peaks[i], anonymousMiB(n))
					}
				}
			}
			testkit.Must(t, <-healthy)
			t.Logf("caught up in %v, with peaks of %v MiB", time.Since(began), peaks)
			for _, hash := range testkit.Value(c.Hashes(ctx))(t) {
				if !hash.Equal || len(hash.Nodes) != len(c.Nodes()) {
					t.Errorf("shard %d: %v", hash.Shard, hash.Nodes)
				}
			}
		})
	}
}

// caughtUp waits until the cluster is healthy, for as long as ctx allows and the late node runs. Healthy waits only for
// a minute, and twelve shards with the smallest memtables can compact for longer on two cores.
func caughtUp(ctx context.Context, c *rig.Cluster, late *rig.Node) error {
	for {
		if err := c.Healthy(ctx); err == nil || ctx.Err() != nil || late.PID() == 0 {
			return err
		}
	}
}

func flag(limit int) string {
	if limit == 0 {
		return "auto"
	}
	return strconv.Itoa(limit)
}

// namespaces creates namespaces, which spread over the shards, and returns their clients.
func namespaces(ctx context.Context, t *testing.T, c *rig.Cluster, count int) (clients []*conclave.Client) {
	for i := range count {
		name := fmt.Sprint("ns", i)
		client := testkit.Value(conclave.Dial(ctx, c.Endpoints(), conclave.WithNamespace(name)))(t)
		t.Cleanup(func() { _ = client.Close() })
		testkit.Value(client.CreateNamespace(ctx, name))(t)
		clients = append(clients, client)
	}
	return clients
}

var anonymous = regexp.MustCompile(`RssAnon:\s*(\d+) kB`)

// anonymousMiB returns the memory of a node that the kernel cannot reclaim, or 0 if the node has ended.
func anonymousMiB(n *rig.Node) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	if m := anonymous.FindSubmatch(status); m != nil {
		kib, _ := strconv.Atoi(string(m[1]))
		return kib >> 10
	}
	return 0
}
