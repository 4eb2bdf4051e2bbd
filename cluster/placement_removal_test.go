package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A removal waits, because the only node that could take a replica is dead. Each membership change
// that gives the replica a place, or needs none, must be possible meanwhile.
func TestBlockedRemovalAllowsOtherChanges(t *testing.T) {
	testtier.Full(t)
	for name, unblock := range map[string]func(r *rig, via, dead *node) error{
		"remove": func(r *rig, via, dead *node) error { return via.RemoveMember(within(r.t), dead.Config.Name) },
		"replace": func(r *rig, via, dead *node) error {
			err := errors.Join(second(via.ReplaceMember(within(r.t), dead.Config.Name)), os.RemoveAll(dead.Config.Dir))
			if dead.Config.JoinExisting = true; err == nil {
				r.startAll(dead)
			}
			return err
		},
		"add": func(r *rig, via, _ *node) error {
			added := r.join("e")
			_, err := via.AddMember(within(r.t), "e", added.PeerURL(), false)
			if err == nil {
				r.startAll(added)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newPlacedRig(t, 4, func(c *cluster.Config) { c.DataShards = 1 })
			with, without := r.split(shard)
			via, leaver, dead := with[0], with[1].Config.Name, without[0]
			via.put("k", "v")
			dead.kill()
			testkit.Eventually(t, patience, func(context.Context) error { // or the replica would begin to move there
				for _, n := range with {
					if !slices.ContainsFunc(n.Governor().Placement().Nodes, func(n api.PlacedNode) bool { return n.Name == dead.Config.Name && !n.Reachable }) {
						return fmt.Errorf("%s has not noticed the failure", n.Config.Name)
					}
				}
				return nil
			})
			testkit.Eventually(t, patience, func(context.Context) error {
				ctx, cancel := timeLimit(t, time.Second)
				defer cancel()
				if err := via.RemoveMember(ctx, leaver); via.row(shard).Blocked == "" {
					return fmt.Errorf("not blocked: %+v, %v", via.row(shard), err)
				}
				return nil
			})
			wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, via.Governor().Drain(within(t), leaver, true))
			if err := unblock(r, via, dead); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, patience, func(context.Context) error {
				if p := via.Governor().Placement(); slices.ContainsFunc(p.Nodes, func(n api.PlacedNode) bool { return n.Name == leaver }) {
					return fmt.Errorf("not removed: %+v", p)
				}
				return nil
			})
			via.wantIn("default", "k", "v")
		})
	}
}

// closingMachine calls a function around the Close of a machine.
type closingMachine struct {
	cluster.Machine
	around func(closeMachine func() error) error
}

func (m closingMachine) Close() error { return m.around(m.Machine.Close) }

// A node leaves the system shard while it still deletes its last data replica, and must exit as removed.
func TestRemovedWhileDeletingAReplica(t *testing.T) {
	testtier.Full(t)
	left := make(chan struct{})
	leave := sync.OnceFunc(func() { close(left) })
	r := newPlacedRig(t, 3, func(c *cluster.Config) {
		if c.DataShards = 1; c.Name != "c" {
			return
		}
		c.NewMachine = func(config cluster.MachineConfig) cluster.Machine {
			return closingMachine{newMachine(config), func(closeMachine func() error) error {
				if config.Shard == api.SystemShard {
					defer leave()
				} else {
					select {
					case <-left:
					case <-t.Context().Done():
					}
				}
				return closeMachine()
			}}
		}
	})
	if err := r.nodes[0].RemoveMember(within(t), "c"); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-r.node("c").Fatal:
		wantSentence(t, err, "was removed")
	case <-within(t).Done():
		t.Fatal("the removed node keeps running")
	}
}
