package cluster_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// hanging is a machine that applies nothing while its test holds the lock.
type hanging struct {
	cluster.Machine
	sync.Mutex
}

func (m *hanging) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	m.Lock()
	defer m.Unlock()
	return m.Machine.Update(entries)
}

// A leader that no longer applies what it commits does not work, until it goes on.
func TestWorksUnlessItHangs(t *testing.T) {
	machine := &hanging{}
	n := newRig(t, 1, func(c *cluster.Config) {
		c.NewMachine = func(m cluster.MachineConfig) cluster.Machine {
			if m.Shard != shard {
				return newMachine(m)
			}
			machine.Machine = newMachine(m)
			return machine
		}
	}).nodes[0]
	n.put("k", "1")
	if err := n.Works(within(t)); err != nil {
		t.Fatal(err)
	}

	machine.Lock()
	var writing sync.WaitGroup
	writing.Go(func() { n.put("k", "2") })
	testkit.Eventually(t, patience, func(context.Context) error { // until the write is in the log
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if n.Works(ctx) == nil {
			return errors.New("it works although it applies nothing")
		}
		return nil
	})
	machine.Unlock()
	writing.Wait()
	if err := n.Works(within(t)); err != nil {
		t.Error(err)
	}
}

// A node that is cut off works: it would not get better by a restart.
func TestWorksWithoutMajority(t *testing.T) {
	testtier.Full(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	leader := r.leader(r.nodes[0], shard)
	for _, n := range []*node{leader, r.others(leader)[0]} {
		w.isolate(n.Config.Name)
		for range 2 { // before and after it notices
			if err := n.Works(within(t)); err != nil {
				t.Errorf("node %s: %v", n.Config.Name, err)
			}
		}
		w.heal()
	}
}
