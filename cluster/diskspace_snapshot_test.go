package cluster_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/statemachine"
)

// sentence receives the first line of a log about a node that cannot catch up.
type sentence chan string

func (s sentence) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "cannot catch up") {
		select {
		case s <- string(line):
		default:
		}
	}
	return len(line), nil
}

// A follower rejects a snapshot until it has disk space for a second state, and the other nodes
// keep serving. Promise S5
func TestNoSpaceForASnapshot(t *testing.T) {
	testtier.Slow(t)
	free, watch := watched("a", "b", "c")
	r := newRig(t, 3, watch, func(c *cluster.Config) {
		c.SnapshotEntries, c.CompactionOverhead = 20, 5
		c.LeastDiskSpace = func(int64) int64 { return 1 << 20 }
	})
	away := r.others(r.leader(r.nodes[0], shard))[0]
	rest := r.others(away)
	away.stop()
	large := strings.Repeat("v", 64<<10)
	for i := range 200 {
		rest[0].put(numbered("k", i), large+numbered("", i))
	}
	free[away.Config.Name].Store(16 << 20)
	refused := make(sentence, 1)
	away.Config.Log = zerolog.New(refused)
	away.start()
	select {
	case <-refused:
	case <-within(t).Done():
		t.Fatal("it does not say that it cannot catch up")
	}
	for i := range 20 {
		rest[i%2].put("after", large)
	}
	if got := rest[0].Status().NoSpace; len(got) != 0 {
		t.Errorf("%q have no space", got)
	}
	free[away.Config.Name].Store(1 << 50)
	away.WaitReady()
	away.wantValue("after", large, api.ReadOptions{})
}

// stalledMachine applies nothing until proceed is done.
type stalledMachine struct {
	*statemachine.Machine
	proceed context.Context
}

func (m stalledMachine) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	<-m.proceed.Done()
	return m.Machine.Update(entries)
}

// A new node checks its disk space although it has not yet read the members from the system shard. Promise S5
func TestNoSpaceForASnapshotOnANewNode(t *testing.T) {
	testtier.Full(t)
	free, watch := watched("a", "b", "c")
	r := newRig(t, 3, watch, func(c *cluster.Config) {
		c.SnapshotEntries, c.CompactionOverhead = 100, 5 // the system shard keeps its log
		c.LeastDiskSpace = func(int64) int64 { return 1 << 20 }
	})
	n, large := r.node("c"), strings.Repeat("v", 64<<10)
	for i := range 200 {
		n.put(numbered("k", i), large)
	}
	n.stop()
	n.removeFiles("raft/*/*/logdb-0/CURRENT") // it replaces itself
	free["c"].Store(16 << 20)
	proceed, release := context.WithCancel(t.Context())
	defer release()
	n.Config.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
		if c.Shard != api.SystemShard || c.Replica == 3 {
			return newMachine(c)
		}
		return stalledMachine{newMachine(c).(*statemachine.Machine), proceed}
	}
	rejected := make(sentence, 1)
	n.Config.Log = zerolog.New(rejected)
	n.start()
	select {
	case <-rejected:
	case <-within(t).Done():
		t.Fatal("the node does not reject the snapshot")
	}
	release()
	free["c"].Store(1 << 50)
	n.WaitReady()
	n.wantValue(numbered("k", 0), large, api.ReadOptions{})
}

// slowSizeMachine does not report the size of a snapshot from when slow is set until proceed is done.
type slowSizeMachine struct {
	*statemachine.Machine
	slow    *atomic.Bool
	proceed context.Context
}

func (m slowSizeMachine) SnapshotBytes() int64 {
	if m.slow.Load() {
		<-m.proceed.Done()
	}
	return m.Machine.SnapshotBytes()
}

// A snapshot is rejected until its sender reports the size. Promise S5
func TestSnapshotOfUnknownSize(t *testing.T) {
	testtier.Full(t)
	proceed, release := context.WithCancel(t.Context())
	defer release()
	var slow atomic.Bool
	r := newRig(t, 3, func(c *cluster.Config) {
		c.SnapshotEntries, c.CompactionOverhead = 20, 5
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			return slowSizeMachine{newMachine(c).(*statemachine.Machine), &slow, proceed}
		}
	})
	away := r.others(r.leader(r.nodes[0], shard))[0]
	away.stop()
	for i := range 200 {
		r.others(away)[0].put(numbered("k", i), "v")
	}
	slow.Store(true) // not earlier, because log compactions need the size too
	var rejected atomic.Bool
	away.Config.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		if strings.Contains(message, "did not report the size") {
			rejected.Store(true)
		}
	}))
	away.start()
	testkit.Eventually(t, patience, func(context.Context) error {
		if !rejected.Load() {
			return errors.New("the node does not reject the snapshot")
		}
		return nil
	})
	if away.get(numbered("k", 0), api.ReadOptions{Serializable: true}) != nil {
		t.Error("the node has applied the snapshot")
	}
	release()
	away.WaitReady()
	away.wantValue(numbered("k", 199), "v", api.ReadOptions{})
}
