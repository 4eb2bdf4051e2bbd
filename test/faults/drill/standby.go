package drill

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// standby loses all voters while their learner is behind, promotes it, and starts them again.
func standby(s *site) {
	s.launch()
	learner := oneOf(s, s.Nodes()...)
	voters := s.except(learner)
	c := s.at(voters[0])
	s.makeLearner(c, learner)
	s.linkTo(learner, link.Rule{Delay: 40 * time.Millisecond})
	s.sleep(10 * time.Second)
	lag := s.lagOf(learner)
	s.Require("H1", lag > 0 && lag < 3*time.Second, "the lag of an idle standby is %v", lag)

	var acknowledged []time.Time
	write := func(writes int) {
		for range writes {
			must(c.Put(s.ctx, fmt.Sprintf("ledger/%04d", len(acknowledged)), ""))
			acknowledged = append(acknowledged, time.Now())
			s.sleep(50 * time.Millisecond)
		}
	}
	write(30 + s.rand.IntN(30))
	s.linkTo(learner, link.Rule{Delay: 400 * time.Millisecond})
	local := s.at(learner)
	for range 40 { // the metric, unlike a call, does not make the learner catch up
		write(1 + s.rand.IntN(8))
		complete := time.Now().Add(-s.lagMetric(learner))
		has := len(must(local.Range(s.ctx, "ledger/", conclave.WithPrefix(), conclave.Serializable(0))).KVs)
		s.Require("H1", has == len(acknowledged) || acknowledged[has].After(complete), "the standby lacks write %d, which is older than its lag", has)
	}
	s.linkTo(learner, oneOf(s, link.Rule{Cut: true}, link.Rule{Delay: 2 * time.Second}))
	write(s.rand.IntN(200))
	asked := time.Now()
	complete := asked.Add(-s.lagOf(learner))
	s.crash(s.Nodes()...)
	s.OK(s.Network().Clear())

	s.OK(learner.StartWith(s.ctx, "--force-new-cluster"))
	s.ready(learner)
	promoted := s.at(learner)
	kept := must(promoted.Range(s.ctx, "ledger/", conclave.WithPrefix())).KVs
	s.Require("H1", len(kept) > 0 && kept[len(kept)-1].Key == fmt.Sprintf("ledger/%04d", len(kept)-1), "the %d writes of the standby are no prefix", len(kept))
	s.Require("H1", len(kept) == len(acknowledged) || acknowledged[len(kept)].After(complete), "write %d is lost, and is older than the lag", len(kept))

	if s.rand.IntN(2) == 0 { // the old region has power before it has its link
		s.linkTo(learner, link.Rule{Cut: true})
		s.start(voters...)
		for _, n := range voters {
			n.Doom()
		}
		s.OK(s.Network().Clear())
		for _, n := range voters {
			s.exits(n, "which has reached the cluster that replaced its own")
		}
	}
	for _, n := range voters {
		s.OK(n.Start(s.ctx))
	}
	s.sleep(10 * time.Second)
	s.crash(learner) // the old voters must not take that for a reason to serve
	s.sleep(10 * time.Second)
	for _, n := range voters {
		status, _ := s.request("GET", n.ClientURL()+"/readyz", "")
		s.Require("H2", status != 200 && n.Logged("this node does not serve"), "a replaced node has started, and its /readyz has status %d", status)
	}
	s.wipe(voters...)
	s.start(learner)
	s.join(learner, voters...)
}

// makeLearner removes a voter, and adds it again as a learner.
func (s *site) makeLearner(c *conclave.Client, n *rig.Node) {
	n.Doom()
	s.OK(s.retry(func() error { return c.RemoveMember(s.ctx, n.Name()) }))
	s.wipe(n)
	s.OK(s.retry(func() error { return errOf(c.AddLearner(s.ctx, n.Name(), n.PeerURL())) }))
	n.SetFlag("--initial-cluster-state", "existing")
	s.start(n)
}

func (s *site) linkTo(n *rig.Node, rule link.Rule) {
	for _, other := range s.except(n) {
		s.OK(s.Network().SetAll(map[link.Way]link.Rule{{From: n.Name(), To: other.Name()}: rule, {From: other.Name(), To: n.Name()}: rule}))
	}
}

// lagOf returns the lag that a learner reports of itself.
func (s *site) lagOf(n *rig.Node) time.Duration {
	members := must(s.at(n).ClusterView(s.ctx)).Members
	return members[slices.IndexFunc(members, func(m conclave.MemberView) bool { return m.Name == n.Name() })].LearnerLag
}

// lagMetric reads a learner's own metric of its lag.
func (s *site) lagMetric(n *rig.Node) time.Duration {
	_, page := s.request(http.MethodGet, n.ClientURL()+"/metrics", "")
	_, value, _ := strings.Cut(page, "\nconclave_learner_lag_seconds ")
	value, _, _ = strings.Cut(value, "\n")
	return time.Duration(min(must(strconv.ParseFloat(value, 64)), time.Hour.Seconds()) * float64(time.Second))
}
