package cluster_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// observedMachine reports when Raft closes it.
type observedMachine struct {
	cluster.Machine
	closed chan struct{}
}

func (m observedMachine) Close() error {
	defer close(m.closed)
	return m.Machine.Close()
}

// stallingContext delays the goroutine that waits on it, as a busy machine would.
type stallingContext struct {
	context.Context
	stall func()
}

func (c stallingContext) Done() <-chan struct{} {
	c.stall()
	return c.Context.Done()
}

// A replica that replays its own removal is unloaded by Raft. Start reports the removal even
// if that happens before Start has loaded the tables.
func TestReplicaIsRemovedDuringStart(t *testing.T) {
	testtier.Full(t)
	var unloaded sync.Map // by node name, the channel of its system shard's machine
	r := newRig(t, 2, func(c *cluster.Config) {
		c.ElectionTicks = 200
		c.NewMachine = func(config cluster.MachineConfig) cluster.Machine {
			m := observedMachine{newMachine(config), make(chan struct{})}
			if config.Shard == api.SystemShard {
				unloaded.Store(c.Name, m.closed)
			}
			return m
		}
	})
	removed := r.leader(r.nodes[0], api.SystemShard)
	awaitUnload := func() {
		closed, _ := unloaded.Load(removed.Config.Name)
		select {
		case <-closed.(chan struct{}):
		case <-time.After(patience):
			t.Error("the removed replica keeps running")
		}
	}
	if err := cluster.RemoveOwnReplica(within(t), removed.Cluster); err != nil {
		t.Fatal(err)
	}
	awaitUnload()
	for _, n := range r.nodes { // so only the node's own log can report the removal
		n.kill()
	}

	listener := testport.Listen(t)
	removed.Config.PeerListeners = []net.Listener{listener}
	c, err := cluster.Start(stallingContext{within(t), awaitUnload}, removed.Config)
	if err == nil {
		c.Kill()
	}
	if _, ok := errors.AsType[*api.RemovedError](err); !ok {
		t.Errorf("Start returned %v, want a RemovedError", err)
	}
}
