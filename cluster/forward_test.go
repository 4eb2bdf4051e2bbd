package cluster_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// pausable is a machine that applies nothing while its lock is held.
type pausable struct {
	cluster.Machine
	paused *sync.RWMutex
}

func (m pausable) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	m.paused.RLock()
	defer m.paused.RUnlock()
	return m.Machine.Update(entries)
}

// All shards with the same leader share a follower's stream. The messages for one that is stalled do not
// hold up the others.
func TestStalledShardDoesNotBlockForwarding(t *testing.T) {
	testtier.Full(t)
	const messages = 1200
	var paused sync.RWMutex
	r := newRig(t, 3, func(c *cluster.Config) {
		c.ElectionTicks = 400
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			if c.Shard != shard {
				return newMachine(c)
			}
			return pausable{newMachine(c), &paused}
		}
	})
	leading := r.leader(r.nodes[0], shard)
	follower := r.others(leading)[0]
	blue, err := follower.CreateNamespace(within(t), "blue", api.NamespaceOptions{})
	if err != nil || blue.GetShardId() == shard {
		t.Fatalf("%v, %v", blue, err)
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		now := r.leader(follower, blue.GetShardId())
		if now == leading {
			return nil
		}
		return fmt.Errorf("%s leads: %v", now.Config.Name, cluster.RequestTransfer(now.Cluster, blue.GetShardId(), leading.Cluster))
	})

	var flood sync.WaitGroup
	defer flood.Wait()
	paused.Lock()
	defer paused.Unlock()
	var failed atomic.Int64
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	t.Cleanup(cancel)
	for i := range messages {
		flood.Go(func() {
			put := withID(putCommand("flood", ""), numbered("flood", i), 1)
			put.NamespaceId = uint32(100 + i%2) // neither is busy enough for the second stream
			if _, err := follower.Propose(ctx, shard, put); err != nil && failed.Add(1) == 1 {
				t.Errorf("a put in the stalled shard: %v", err)
			}
		})
		runtime.Gosched()
		// This put also separates the messages. It must not wait until the leaders are balanced.
		quiet := putCommand("quiet", "")
		quiet.NamespaceId = blue.GetId()
		soon, cancel := context.WithTimeout(ctx, patience/3)
		_, err := follower.Propose(soon, blue.GetShardId(), quiet)
		if cancel(); err != nil {
			t.Fatalf("after %d messages for the stalled shard: %v", i, err)
		}
	}
}
