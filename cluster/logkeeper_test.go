package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/callstack"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// rebuilding is a machine that takes long to rebuild its state from a snapshot.
type rebuilding struct {
	cluster.Machine
	begun   atomic.Int32  // number of snapshots
	rebuilt chan struct{} // closed when it may be ready
}

func (m *rebuilding) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	m.begun.Add(1)
	select {
	case <-m.rebuilt:
	case <-stop:
	}
	return m.Machine.RecoverFromSnapshot(r, stop)
}

// A replica that catches up by snapshot needs one, however many entries are logged while
// it rebuilds its state.
func TestCatchingUpTakesOneSnapshot(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 20, 5 })
	away := r.others(r.leader(r.nodes[0], shard))[0]
	rest := r.others(away)
	away.stop()
	for i := range 100 {
		rest[0].put("k", numbered("", i))
	}

	slow := &rebuilding{rebuilt: make(chan struct{})}
	away.Config.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
		if c.Shard != shard {
			return newMachine(c)
		}
		slow.Machine = newMachine(c)
		return slow
	}
	away.start()
	testkit.Eventually(t, patience, func(context.Context) error {
		if slow.begun.Load() == 0 {
			return errors.New("it got no snapshot")
		}
		for _, n := range rest {
			members, err := n.Members(within(t))
			if err != nil {
				return err
			}
			for _, m := range members {
				if !m.Reachable {
					return fmt.Errorf("%s does not hear %s", n.Config.Name, m.Node.GetName())
				}
			}
		}
		return nil
	})
	for i := range 300 {
		rest[i%2].put("k", numbered("", i))
	}
	close(slow.rebuilt)
	away.WaitReady()
	away.wantValue("k", "0299", api.ReadOptions{})
	if n := slow.begun.Load(); n != 1 {
		t.Errorf("it took %d snapshots to catch up", n)
	}
}

// syncs counts how often a machine made its state durable.
type syncs struct {
	cluster.Machine
	n *atomic.Int32
}

func (m syncs) Sync() error {
	m.n.Add(1)
	return m.Machine.Sync()
}

// A log of few large entries is cut, too: a node that starts reads all of it.
func TestLargeEntriesCutTheLog(t *testing.T) {
	var cuts atomic.Int32
	r := newRig(t, 1, func(c *cluster.Config) {
		c.SnapshotBytes, c.SnapshotEntries = 1<<20, 1<<30
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			if c.Shard != shard {
				return newMachine(c)
			}
			return syncs{newMachine(c), &cuts}
		}
	})
	for range 3 {
		before := cuts.Load()
		r.nodes[0].put("k", strings.Repeat("x", 600<<10))
		r.nodes[0].put("k", strings.Repeat("x", 600<<10))
		testkit.Eventually(t, patience, func(context.Context) error {
			if cuts.Load() == before {
				r.nodes[0].put("k", "") // Dragonboat considers one request per applied index
				return fmt.Errorf("the state was made durable %d times, want more", before)
			}
			return nil
		})
	}
}

// outOfDate matches the unexported error with which Dragonboat rejects a snapshot request.
type outOfDate struct{}

func (outOfDate) Error() string { return "snapshot out of date" }

func (e outOfDate) Is(target error) bool { return target.Error() == e.Error() }

// rejecting is a machine whose first snapshot request is rejected.
type rejecting syncs

func (m rejecting) Sync() error {
	if callstack.Has(".(*node).doSave") && m.n.Add(1) == 1 {
		return outOfDate{}
	}
	return m.Machine.Sync()
}

// Dragonboat rejects a request, for example, while it completes the previous one.
func TestRejectedLogCompactionIsRetried(t *testing.T) {
	var attempts atomic.Int32
	r := newRig(t, 1, func(c *cluster.Config) {
		c.SnapshotBytes, c.SnapshotEntries = 4<<20, 1<<30
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			if c.Shard != shard {
				return newMachine(c)
			}
			return rejecting{newMachine(c), &attempts}
		}
	})
	for range 7 {
		r.nodes[0].put("k", strings.Repeat("x", 600<<10))
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		if n := attempts.Load(); n != 2 {
			r.nodes[0].put("k", "") // Dragonboat considers one request per applied index
			return fmt.Errorf("%d attempts to compact the log, want 2", n)
		}
		return nil
	})
}
