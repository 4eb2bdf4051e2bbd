//go:build linux && amd64

package cases

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/workload"
	"github.com/conclavehq/conclave/test/sim/world"
)

// holder starts a process that holds a lock with release_on_disconnect, and fails the test if it loses that.
func (c *cluster) holder(name string, grace time.Duration, proxied bool) workload.Machine {
	var endpoints, addresses []string
	for _, n := range c.Nodes() {
		endpoints, addresses = append(endpoints, n.ClientURL()), append(addresses, strings.TrimPrefix(n.ClientURL(), "http://"))
	}
	start, held := make(chan struct{}), make(chan error)
	machine := c.backend.Spawn(name, func(ctx context.Context) {
		<-start
		var session *conclave.Session
		var hold *conclave.Hold
		client, err := conclave.Dial(ctx, endpoints, conclave.WithReleaseOnDisconnect(grace))
		if err == nil {
			session, err = client.NewSession(ctx, conclave.WithTTL(90*time.Second))
		}
		if err == nil {
			hold, err = session.Mutex(name).Lock(ctx)
		}
		if held <- err; err == nil {
			<-hold.Context().Done()
			c.t.Errorf("at %v, %s has lost its lock: %v", world.Now(), name, context.Cause(hold.Context()))
		}
	})
	if proxied {
		address, _ := machine.StartProxy(addresses)
		endpoints = []string{address}
	}
	close(start)
	c.must(<-held)
	return machine
}

// A holder survives the crash and the restart of each node, a pause and a partition. Its own crash then frees
// the lock after the grace period. Promise L11.
func TestOnlyACrashedHolderIsReplaced(t *testing.T) {
	const grace = 50 * time.Millisecond
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		names := []string{"direct", "proxied"}
		holders := []workload.Machine{c.holder(names[0], grace, false), c.holder(names[1], grace, true)}
		for _, stop := range []func(*rig.Node){(*rig.Node).Kill, (*rig.Node).Terminate} {
			for _, n := range c.Nodes() {
				stop(n)
				<-n.Exited()
				c.elapse(2 * time.Second)
				c.start(n)
				c.elapse(3 * time.Second)
			}
		}
		// The nodes' pings keep the connections for at least 10 s.
		for _, cut := range []bool{true, false} {
			for node := range c.Nodes() {
				holders[0].Cut(node, false, cut)
			}
			holders[1].Signal(map[bool]syscall.Signal{true: syscall.SIGSTOP, false: syscall.SIGCONT}[cut])
			c.elapse(9500 * time.Millisecond)
		}
		next, err := c.client.NewSession(c.ctx)
		c.must(err)
		for i, holder := range holders {
			killed := world.Now()
			holder.Signal(syscall.SIGKILL)
			_, err := next.Mutex(names[i]).Lock(c.ctx)
			c.must(err)
			if took := world.Now() - killed; took < grace || took > grace+30*time.Millisecond {
				t.Errorf("%s: the takeover took %v, with a grace period of %v", names[i], took, grace)
			}
		}
	})
}

// A leadership transfer during the grace period keeps the time that has passed since the last entry. Promise L11.
func TestATransferDoesNotRestartTheGracePeriod(t *testing.T) {
	const grace, beforeTransfer = 950 * time.Millisecond, 800 * time.Millisecond
	transfers := map[string]func(*cluster){
		"move": func(c *cluster) { c.must(c.client.MoveLeader(c.ctx, c.follower().Name(), rig.DefaultShard)) },
		"stop": func(c *cluster) { c.leader().Terminate() },
	}
	for name, transfer := range transfers {
		t.Run(name, func(t *testing.T) {
			simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
				leader := c.leader()
				holder := c.holder("lock", grace, false)
				next, err := c.at(c.follower()).NewSession(c.ctx, conclave.WithTTL(90*time.Second))
				c.must(err)
				c.elapse(time.Second)
				killed := world.Now()
				holder.Signal(syscall.SIGKILL)
				c.elapse(beforeTransfer)
				transfer(c)
				_, err = next.Mutex("lock").Lock(c.ctx)
				c.must(err)
				if took := world.Now() - killed; took < grace || took > grace+200*time.Millisecond {
					t.Errorf("the takeover took %v, with a grace period of %v", took, grace)
				}
				if name == "stop" {
					<-leader.Exited()
					c.start(leader)
				} else if c.leader() == leader {
					t.Error("the leader has not changed")
				}
			})
		})
	}
}
