package drill

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
	"github.com/conclavehq/conclave/test/faults/script"
)

// launch starts the cluster with more flags, which are pairs of a name and a value.
func (s *site) launch(flags ...string) {
	for pair := range slices.Chunk(flags, 2) {
		for _, n := range s.Nodes() {
			n.SetFlag(pair[0], pair[1])
		}
	}
	s.OK(s.Launch(s.ctx))
	s.OK(s.Healthy(s.ctx))
}

// start starts nodes, and waits until they serve.
func (s *site) start(nodes ...*rig.Node) {
	for _, n := range nodes {
		s.OK(n.Start(s.ctx))
	}
	s.ready(nodes...)
}

func (s *site) ready(nodes ...*rig.Node) {
	for _, n := range nodes {
		if err := n.WaitReady(s.ctx); err != nil {
			s.OK(fmt.Errorf("%w; it logged last: %v", err, n.LastLog(2)))
		}
	}
}

// crash cuts the power of nodes. Only their clients notice that at once.
func (s *site) crash(nodes ...*rig.Node) {
	for _, n := range nodes {
		n.Doom()
		s.OK(n.Disk().PowerLoss())
		n.Kill()
		s.OK(s.Network().Reset(link.Clients, n.Name()))
	}
}

// wipe crashes nodes, and deletes their data.
func (s *site) wipe(nodes ...*rig.Node) {
	s.crash(nodes...)
	for _, n := range nodes {
		s.OK(fileutil.RemoveAll(n.Dir()))
	}
}

// exits waits until a node ends by itself.
func (s *site) exits(n *rig.Node, why string) {
	s.await(manual, "the process of "+n.Name()+", "+why, func() any { return n.PID() }, 0)
}

// moment draws a delay of up to a second. Each order of magnitude is about equally likely.
func (s *site) moment() time.Duration {
	return time.Duration(s.rand.Int64N(int64(2*time.Millisecond) << s.rand.IntN(10)))
}

// disturbed runs steps while one of some nodes loses power and restarts.
func (s *site) disturbed(nodes []*rig.Node, steps func()) {
	n, after, restarted := oneOf(s, nodes...), s.moment(), make(chan error, 1)
	go func() {
		restarted <- script.Run(func() {
			s.sleep(after)
			s.crash(n)
			s.start(n)
		})
	}()
	s.OK(errors.Join(script.Run(steps), <-restarted))
}

// except returns all other nodes.
func (s *site) except(nodes ...*rig.Node) []*rig.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes()), func(n *rig.Node) bool { return slices.Contains(nodes, n) })
}

// join adds empty nodes to the cluster of a member, one at a time.
func (s *site) join(member *rig.Node, nodes ...*rig.Node) {
	c, members := s.at(member), member.Name()+"="+member.PeerURL()
	for _, n := range nodes {
		members += "," + n.Name() + "=" + n.PeerURL()
		s.OK(s.retry(func() error { return errOf(c.AddMember(s.ctx, n.Name(), n.PeerURL())) }))
		n.SetFlag("--initial-cluster", members)
		n.SetFlag("--initial-cluster-state", "existing")
		s.start(n)
	}
	s.awaitVoters(c)
}

func (s *site) awaitVoters(c *conclave.Client) {
	s.await(manual, "the number of voters", func() any {
		_, members, err := c.Members(s.ctx)
		return len(slices.DeleteFunc(must(members, err), func(m conclave.Member) bool { return m.Status != "started" || m.IsLearner }))
	}, len(s.Nodes()))
}
