//go:build linux && amd64

package cases

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// illness makes a node unwell until cure is called. status must report its condition.
type illness struct {
	condition string
	begin     func(c *cluster, n *rig.Node) (cure func())
}

var illnesses = map[string]illness{
	"slow disk": {"slow_disk", delaySyncs(300 * time.Millisecond)},
	"hung disk": {"stale", delaySyncs(40 * time.Second)},
	"slow links": {"slow_network", func(c *cluster, n *rig.Node) func() {
		for _, other := range c.Nodes() {
			if other != n {
				c.must(c.Network().Set(n.Name(), other.Name(), link.Rule{Delay: 100 * time.Millisecond}))
				c.must(c.Network().Set(other.Name(), n.Name(), link.Rule{Delay: 100 * time.Millisecond}))
			}
		}
		return func() { c.must(c.Network().Clear()) }
	}},
	"low disk": {"low_disk", func(c *cluster, n *rig.Node) func() {
		n.Disk().(rig.SimulatedDisk).Crowd()
		return func() { c.must(n.Disk().Free()) }
	}},
}

func delaySyncs(delay time.Duration) func(*cluster, *rig.Node) func() {
	return func(c *cluster, n *rig.Node) func() {
		injector, err := n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"fsync", "fdatasync"}, Delay: delay})
		c.must(err)
		return func() { c.must(injector.Stop()) }
	}
}

// Guarantees N1 and N2. The client, its watch and its wait for a lock begin at the node that becomes unwell.
func TestUnwellNode(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(illnesses)) {
		for _, shape := range []string{"leader", "follower", "leader of five with placement"} {
			t.Run(name+"/"+shape, func(t *testing.T) {
				cfg := rig.Config{Nodes: 3}
				if shape == "leader of five with placement" {
					cfg.Nodes = 5
				}
				simulate(t, cfg, func(c *cluster) { c.checkUnwell(illnesses[name], shape != "follower") })
			})
		}
	}
}

func (c *cluster) checkUnwell(ill illness, leads bool) {
	if len(c.Nodes()) > 3 {
		_, err := c.Place(c.ctx, 3)
		c.must(err)
	}
	c.elapse(40 * time.Second) // balancing has begun
	n := c.leader()
	client, err := c.Dial(c.ctx)
	c.must(err)
	for range 20 { // a frequent writer moves to the leader
		_, err := client.Put(c.ctx, "k", "")
		c.must(err)
	}
	probe := c.newProbe(client)
	waiter, err := client.NewSession(c.ctx, conclave.WithTTL(10*time.Second))
	c.must(err)
	holder, err := c.client.NewSession(c.ctx, conclave.WithTTL(10*time.Second))
	c.must(err)
	hold, err := holder.Mutex("m").Lock(c.ctx)
	c.must(err)
	granted := make(chan error, 1)
	go func() {
		_, err := waiter.Mutex("m").Lock(c.ctx)
		granted <- err
	}()
	healthy := probe.measure()
	if !leads {
		c.must(c.client.MoveLeader(c.ctx, c.follower().Name(), 0))
	}
	term := c.term()

	cure := ill.begin(c, n)
	c.elapse(10 * time.Second)
	c.wantConditions(map[string]string{n.Name(): ill.condition})
	during := probe.measure()
	c.t.Logf("a write, its read and its event take %v, and took %v", during, healthy)
	// A slow link does not make the node send its watchers away.
	if ill.condition == "slow_network" {
		during.event = 0
	}
	if during.calls > 2*healthy.calls || during.event > 2*healthy.event {
		c.t.Error("that is more than twice as long")
	}
	c.must(hold.Unlock(c.ctx))
	select {
	case err := <-granted:
		c.must(err)
	case <-time.After(time.Second):
		c.t.Error("the waiter was not told of its grant")
	}
	c.elapse(15 * time.Second)
	if elections := c.term() - term; leads && elections != 1 || !leads && elections != 0 || c.leader() == n {
		c.t.Errorf("there were %d elections, and %s leads", elections, c.leader().Name())
	}

	cure()
	c.elapse(time.Minute)
	c.wantConditions(nil)
	c.must(c.Healthy(c.ctx))
}

// Guarantee N1: a node notices its disk although nothing is written.
func TestUnwellDiskOfAnIdleNode(t *testing.T) {
	for _, name := range []string{"slow disk", "hung disk"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
				c.elapse(40 * time.Second)
				n := c.follower()
				cure := illnesses[name].begin(c, n)
				c.elapse(10 * time.Second)
				c.wantConditions(map[string]string{n.Name(): illnesses[name].condition})
				cure()
				c.elapse(80 * time.Second)
				c.wantConditions(nil)
			})
		})
	}
}

func TestBriefDelayOfAnIdleDisk(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		c.elapse(40 * time.Second)
		n := c.leader()
		injector, err := n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"fdatasync"}, Delay: 150 * time.Millisecond})
		c.must(err)
		c.await("two slow syncs", func() bool { return injector.Hits() >= 2 })
		c.must(injector.Stop())
		c.elapse(10 * time.Second)
		c.wantConditions(nil)
	})
}

// Guarantee S3
func TestFailedDiskOfAnIdleNode(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		c.elapse(40 * time.Second)
		n := c.follower()
		n.Doom()
		injector, err := n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"fdatasync"}, Errno: syscall.EIO})
		c.must(err)
		select {
		case <-n.Exited():
		case <-time.After(3 * time.Second):
			c.t.Fatal("the node still runs")
		}
		c.must(injector.Stop())
		c.start(n)
	})
}

// Guarantee N1: the quorum gets the unwell node back when it needs it, so no session is lost.
func TestSecondNodeFailsBesideAnUnwellOne(t *testing.T) {
	for _, name := range []string{"slow disk", "slow links", "low disk"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
				session, err := c.client.NewSession(c.ctx, conclave.WithTTL(15*time.Second))
				c.must(err)
				hold, err := session.Mutex("m").Lock(c.ctx)
				c.must(err)
				n := c.leader()
				cure := illnesses[name].begin(c, n)
				c.elapse(20 * time.Second)
				c.wantConditions(map[string]string{n.Name(): illnesses[name].condition})
				second := c.leader()
				second.Kill()
				c.elapse(30 * time.Second)
				c.must(hold.Unlock(c.ctx))
				cure()
				c.start(second)
			})
		})
	}
}

// A leader does not stop writes for a successor that it cannot reach.
func TestSuccessorIsCutOff(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		leader, followers := c.leader(), c.followers()
		end := c.load(c.at(leader))
		c.must(c.Network().Set(leader.Name(), followers[0].Name(), link.Rule{Cut: true}))
		c.must(c.Network().Set(followers[0].Name(), leader.Name(), link.Rule{Cut: true}))
		ctx, cancel := context.WithTimeout(c.ctx, 4*time.Second)
		defer cancel()
		if err := c.at(followers[1]).MoveLeader(ctx, followers[0].Name(), rig.DefaultShard); err == nil {
			t.Error("the transfer has succeeded")
		}
		end(100 * time.Millisecond)
		c.must(c.Network().Clear())
		c.must(c.Healthy(c.ctx))
	})
}

// Guarantee N1: nodes that are equally slow keep their shards.
func TestEquallySlowNodes(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		c.elapse(40 * time.Second)
		end, term := c.load(c.client), c.term()
		for _, n := range c.Nodes() {
			defer delaySyncs(200*time.Millisecond)(c, n)()
		}
		for range 30 {
			c.elapse(4 * time.Second)
			c.wantConditions(nil)
		}
		if end(3 * time.Second); c.term() != term {
			c.t.Errorf("the term has changed from %d to %d", term, c.term())
		}
	})
}

// Guarantee N1: distance alone does not override the operator's choice.
func TestChosenLeaderStays(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		far := c.follower()
		defer illnesses["slow links"].begin(c, far)()
		c.elapse(10 * time.Second)
		c.must(c.client.MoveLeader(c.ctx, far.Name(), rig.DefaultShard))
		term := c.term()
		if c.elapse(2 * time.Minute); c.leader() != far || c.term() != term {
			c.t.Errorf("%s leads in term %d, want %s in term %d", c.leader().Name(), c.term(), far.Name(), term)
		}
	})
}

// term returns the Raft term of the default shard.
func (c *cluster) term() uint64 {
	status, err := c.client.Status(c.ctx, c.leader().ClientURL())
	c.must(err)
	for _, s := range status.Shards {
		if s.Shard == rig.DefaultShard {
			return s.Term
		}
	}
	c.t.Fatal("the leader does not report the default shard")
	return 0
}

// wantConditions checks which members status names.
func (c *cluster) wantConditions(want map[string]string) {
	c.t.Helper()
	view, err := c.client.ClusterView(c.ctx)
	c.must(err)
	got, tolerated := make(map[string]string), 1
	for _, m := range view.Members {
		if m.Condition != "" {
			got[m.Name] = m.Condition
		}
		if m.Condition == "stale" || m.Condition == "low_disk" {
			tolerated = 0
		}
	}
	if !maps.Equal(got, want) || len(view.Warnings) < len(want) || view.ToleratedFailures != tolerated {
		c.t.Errorf("status reports %v, tolerates %d failures, and warns %q; want %v", got, view.ToleratedFailures, view.Warnings, want)
	}
}

// probe measures calls and a watch through one client.
type probe struct {
	c      *cluster
	client *conclave.Client
	events chan string
	writes int
}

func (c *cluster) newProbe(client *conclave.Client) *probe {
	p := &probe{c: c, client: client, events: make(chan string, 1)}
	first, err := client.Put(c.ctx, "probe", "0")
	c.must(err)
	go func() {
		for event, err := range client.Watch(c.ctx, "probe", conclave.FromRevision(first+1)) {
			if err != nil {
				return
			}
			p.events <- event.KV.String()
		}
	}()
	return p
}

// medians are those of a write with its read, and of the time until its event.
type medians struct{ calls, event time.Duration }

func (m medians) String() string { return fmt.Sprint(m.calls, " and ", m.event) }

// measure fails the test if a call fails, or an event is late.
func (p *probe) measure() medians {
	var calls, events []time.Duration
	for range 41 {
		p.writes++
		ctx, cancel := context.WithTimeout(p.c.ctx, time.Second)
		began, value := time.Now(), strconv.Itoa(p.writes)
		_, err := p.client.Put(ctx, "probe", value)
		p.c.must(err)
		_, err = p.client.Get(ctx, "probe")
		p.c.must(err)
		calls = append(calls, time.Since(began))
		select {
		case got := <-p.events:
			if events = append(events, time.Since(began)); got != value {
				p.c.t.Fatalf("the watch got %s, want %s", got, value)
			}
		case <-ctx.Done():
			p.c.t.Fatal("the watch is silent")
		}
		cancel()
		p.c.elapse(100 * time.Millisecond)
	}
	slices.Sort(calls)
	slices.Sort(events)
	return medians{calls[len(calls)/2], events[len(events)/2]}
}
