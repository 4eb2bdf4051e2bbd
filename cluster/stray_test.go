package cluster_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// wipe stops the node and empties its data directory.
func (n *node) wipe() {
	n.rig.t.Helper()
	n.kill()
	if err := os.RemoveAll(n.Config.Dir); err != nil {
		n.rig.t.Fatal(err)
	}
}

// refound stops three nodes and founds a cluster with the same flags on the first two. It returns
// the third, which still has its data.
func (r *rig) refound() *node {
	r.t.Helper()
	// A ready node may not have applied its peers' registrations yet, which tell the clusters apart.
	if _, err := r.nodes[2].Members(within(r.t)); err != nil {
		r.t.Fatal(err)
	}
	r.nodes[2].kill()
	r.nodes[0].wipe()
	r.nodes[1].wipe()
	r.startAll(r.nodes[:2]...)
	return r.nodes[2]
}

// wantConflict waits until a node reports a conflict with a peer.
func (r *rig) wantConflict(n *node, with string) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error {
		conflicts := n.Status().Conflicts
		if len(conflicts) != 1 || conflicts[0].Node != with || !strings.Contains(conflicts[0].Reason, "conclave member replace "+with) {
			return fmt.Errorf("conflicts of node %s: %v, want one with %s", n.Config.Name, conflicts, with)
		}
		return nil
	})
}

// wantStop starts a node, and wants it to fail at once or to stop later.
func (n *node) wantStop(parts ...string) {
	t := n.rig.t
	t.Helper()
	err := n.TryStart()
	if err == nil {
		select {
		case err = <-n.Fatal:
		case <-within(t).Done():
		}
		n.kill()
	}
	select {
	case <-n.Fatal: // Start has returned the same error
	default:
	}
	wantSentence(t, err, parts...)
}

func (n *node) wantRunning() {
	n.rig.t.Helper()
	select {
	case err := <-n.Fatal:
		n.rig.t.Fatalf("node %s must stop: %v", n.Config.Name, err)
	default:
	}
}

// logs makes a node report whether it has logged a text since its next start.
func (n *node) logs(text string) func(context.Context) error {
	var seen atomic.Bool
	n.Config.Log = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, msg string) {
		if strings.Contains(msg, text) {
			seen.Store(true)
		}
	}))
	return func(context.Context) error {
		if !seen.Load() {
			return fmt.Errorf("node %s has not logged %q", n.Config.Name, text)
		}
		return nil
	}
}

// A stray node at a member's address stops neither a majority that serves, nor one whose nodes
// start one after the other.
func TestStrayStopsNoMajority(t *testing.T) {
	testtier.Slow(t)
	for name, stray := range map[string]func(*rig){
		"from an earlier cluster with the same flags": func(r *rig) { r.refound().start() },
		"reinstalled as a cluster of one": func(r *rig) {
			c := r.nodes[2]
			c.wipe()
			c.Config.InitialCluster, c.Config.ClusterToken = c.Config.InitialCluster[2:], "other"
			c.Config.AdvertisePeerURL = c.PeerURL()
			r.nodes[0].kill()
			r.nodes[1].kill()
			r.startAll(c)
			r.shrinkTo(c) // so that it is a cluster in its own right
			r.startAll(r.nodes[:2]...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 3)
			stray(r)
			a, b := r.nodes[0], r.nodes[1]
			r.wantConflict(a, "c")
			r.wantConflict(b, "c")
			a.put("k", "v")
			a.kill()
			b.kill()
			rejected := a.logs("a minority of the members rejects this node")
			a.start()
			testkit.Eventually(t, patience, rejected)
			r.startAll(b)
			a.WaitReady()
			a.wantValue("k", "v", api.ReadOptions{})
			a.wantRunning()
			b.wantRunning()

			r.nodes[2].kill()
			testkit.Eventually(t, patience, func(context.Context) error {
				if conflicts := a.Status().Conflicts; len(conflicts) > 0 {
					return fmt.Errorf("conflicts without the stray node: %v", conflicts)
				}
				return nil
			})
		})
	}
}

// shrinkTo gives a sole founder a history of having had another member.
func (r *rig) shrinkTo(n *node) {
	r.t.Helper()
	if _, err := n.AddMember(within(r.t), "x", "http://127.0.0.1:1", true); err != nil {
		r.t.Fatal(err)
	}
	if err := n.RemoveMember(within(r.t), "x"); err != nil {
		r.t.Fatal(err)
	}
}

// A member that is behind still has a node's name as removed. That does not stop the node that has
// the name now.
func TestStaleRemovalStopsNobody(t *testing.T) {
	testtier.Full(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	d := r.grow("d")
	r.shrink(a, "d")
	testkit.Eventually(t, patience, func(context.Context) error {
		if members := c.Status().Members; len(members) != 3 {
			return fmt.Errorf("members: %v", members)
		}
		return nil
	})
	w.isolate("c") // from a and b; d dials directly
	d.wipe()
	d.Config.Dial = nil
	testkit.Eventually(t, patience, func(context.Context) error { return second(a.AddMember(within(t), "d", d.PeerURL(), true)) })
	r.startAll(d)
	d.kill()
	r.startAll(d)
	// d probes its peers when it starts, so it has asked c by now.
	testkit.Eventually(t, patience, func(context.Context) error { return reachable(t, d, "c") })
	b.put("k", "v")
	d.wantValue("k", "v", api.ReadOptions{})
	d.wantRunning()
}

func reachable(t *testing.T, from *node, name string) error {
	members, err := from.Members(within(t))
	if err == nil && !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Node.GetName() == name && m.Reachable }) {
		err = fmt.Errorf("node %s is not reachable: %v", name, members)
	}
	return err
}

// A node with the data directory of another cluster does not start, or stops once it meets a
// majority.
func TestForeignDirectory(t *testing.T) {
	testtier.Full(t)
	w := newNetwork()
	r := newRig(t, 3, w.configure)
	c := r.nodes[2]
	for _, n := range r.nodes {
		n.kill()
		n.Config.Dir += ".new"
		n.Config.ClusterToken = "new"
	}
	r.startAll(r.nodes...)
	c.kill()
	c.Config.Dir = strings.TrimSuffix(c.Config.Dir, ".new")
	wantSentence(t, c.TryStart(), "peers are in another cluster", "(a, b)", "conclave member replace c")
	w.isolate("c")
	c.start()
	w.heal()
	select {
	case err := <-c.Fatal:
		wantSentence(t, err, "peers are in another cluster", "(a, b)")
	case <-within(t).Done():
		t.Fatal("the node goes on")
	}
	r.nodes[0].put("k", "v")
}

// The first node of a grown cluster lists only itself. Without its data, it does not serve as a
// second cluster, also not after a restart while its peers are down. Promise S2
func TestFirstNodeLosesItsDisk(t *testing.T) {
	testtier.Full(t)
	r := prepareRig(t, 1)
	a := r.nodes[0]
	r.startAll(a)
	b, c := r.grow("b"), r.grow("c")
	a.put("k", "v")

	// It learns that before it serves, or later, and with any token.
	for _, token := range []string{"", "other"} {
		a.wipe()
		a.Config.ClusterToken, a.Config.FoundingDelay = token, 0
		a.wantStop("does not start a second cluster", "conclave member replace a")
	}
	b.kill()
	c.kill()
	wantSentence(t, a.TryStart(), "does not start a second cluster", filepath.Join(a.Config.Dir, "superseded"))
	r.startAll(b, c)

	if _, err := b.ReplaceMember(within(t), "a"); err != nil {
		t.Fatal(err)
	}
	a.wipe()
	a.Config.ClusterToken, a.Config.FoundingDelay = "", patience
	wantSentence(t, a.TryStart(), "does not start a second cluster")
	a.Config.InitialCluster, a.Config.JoinExisting = c.Config.InitialCluster, true
	r.startAll(a)
	a.wantValue("k", "v", api.ReadOptions{})
}

// A sole founder says so if its configuration lists nodes that are not members.
func TestConfiguredNonMembers(t *testing.T) {
	a := newRig(t, 1).nodes[0]
	a.stop()
	a.Config.InitialCluster = append(a.Config.InitialCluster, api.Peer{Name: "b", URL: "http://127.0.0.1:1"})
	warned := a.logs("not members of this node's cluster: b")
	a.start()
	testkit.Eventually(t, patience, warned)
}
