package cluster_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/statemachine"
)

func (n *node) files(pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(n.Config.Dir, pattern)) // fails only for a malformed pattern
	return files
}

func (n *node) removeFiles(pattern string) {
	n.rig.t.Helper()
	files := n.files(pattern)
	if len(files) == 0 {
		n.rig.t.Fatalf("node %s has no %s", n.Config.Name, pattern)
	}
	for _, path := range files {
		if err := os.Remove(path); err != nil {
			n.rig.t.Fatal(err)
		}
	}
}

// hashCounter counts the requests for a machine's hash.
type hashCounter struct {
	*statemachine.Machine
	count *atomic.Int64
}

func (m hashCounter) AwaitHash(ctx context.Context, index uint64, background bool) (string, bool) {
	m.count.Add(1)
	return m.Machine.AwaitHash(ctx, index, background)
}

// A comparison reads the whole state of each intact replica at full speed, so a rebuild that waits for disk
// space does not repeat it. Promise S7
func TestRebuildWaitsForSpaceWithoutHashes(t *testing.T) {
	testtier.Full(t)
	free, watch := watched("a", "b", "c")
	var hashes, attempts atomic.Int64
	r := newRig(t, 3, watch, func(c *cluster.Config) {
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			return hashCounter{newMachine(c).(*statemachine.Machine), &hashes}
		}
	})
	n := r.node("c")
	n.put("k", "v")
	n.wantValue("k", "v", api.ReadOptions{})
	n.stop()
	n.removeFiles("sm/2-*/CURRENT")
	free["c"].Store(least - 1)
	n.Config.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if strings.Contains(message, "the copy needs") {
			attempts.Add(1)
		}
	}))
	n.start()
	testkit.Eventually(t, patience, func(context.Context) error {
		if attempts.Load() < 2 {
			return errors.New("the node does not report the lack of space")
		}
		return nil
	})
	if hashes.Load() > 0 {
		t.Errorf("%d hashes were requested for a copy that does not fit", hashes.Load())
	}
	free["c"].Store(1 << 50)
	testkit.Eventually(t, patience, func(context.Context) error {
		if len(n.files("damaged/2-*")) == 0 {
			return errors.New("the replica is not rebuilt")
		}
		return nil
	})
	n.wantValue("k", "v", api.ReadOptions{})
}

// A node that has replaced itself deletes its damaged files if the new replicas need their space. Promise S7
func TestDamagedFilesYieldToNewReplicas(t *testing.T) {
	testtier.Full(t)
	for name, test := range map[string]struct {
		start func(*testing.T, int, ...func(*cluster.Config)) *rig
		// spread is the number of different bytes in a value.
		spread int
	}{
		"compressible, without placement": {newRig, 1},
		"with placement":                  {newPlacedRig, 256},
	} {
		t.Run(name, func(t *testing.T) {
			r := test.start(t, 3, func(c *cluster.Config) {
				dir := c.Dir
				c.SnapshotEntries, c.CompactionOverhead = 20, 5
				c.LeastDiskSpace = func(int64) int64 { return 1 << 20 }
				c.DiskSpace = func(string) (int64, int64, error) {
					if kept, _ := filepath.Glob(filepath.Join(dir, "damaged/0-*/sm")); len(kept) > 0 {
						return 8 << 20, 1 << 50, nil
					}
					return 1 << 50, 1 << 50, nil
				}
			})
			n, value := r.node("c"), make([]byte, 64<<10)
			for i := range value {
				value[i] = byte(rand.IntN(test.spread))
			}
			for i := range 200 {
				n.put(numbered("k", i), string(value))
			}
			n.stop()
			n.removeFiles("raft/*/*/logdb-0/CURRENT")
			n.start()
			n.WaitReady()
			testkit.Eventually(t, patience, func(context.Context) error {
				if len(n.files("damaged/0-*/sm")) > 0 || len(n.files("sm/2-*/db-*/*.blob")) == 0 {
					return errors.New("the damaged files are kept, or the state is not copied")
				}
				return nil
			})
			n.wantValue(numbered("k", 0), string(value), api.ReadOptions{})
		})
	}
}
