package membership

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// MayRemove returns an error if a shard would have no quorum without a replica. If replaced is
// set, a replica that is not running yet takes its vote.
func (c *Controller) MayRemove(ctx context.Context, s *replica.Replica, name string, id uint64, replaced bool) error {
	members, err := s.Members(ctx)
	if err != nil {
		return err
	}
	if !members.Votes(id) {
		return nil
	}
	others := slices.DeleteFunc(members.Voters(), func(voter uint64) bool { return voter == id })
	if len(others) == 0 {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"node %q is the only voting member, so it cannot be removed; first add another with `conclave member add`", name)
	}
	var running, silent []string
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, other := range others {
		asking.Go(func() {
			voter := c.catalog.NameOf(other)
			works := c.follows(ctx, voter, s) && c.counts(voter, s)
			mu.Lock()
			defer mu.Unlock()
			if works {
				running = append(running, voter)
			} else {
				silent = append(silent, voter)
			}
		})
	}
	asking.Wait()
	voters := len(others)
	if replaced {
		voters++
	}
	if len(running) > voters/2 {
		return nil
	}
	if ctx.Err() != nil {
		return api.ErrUnavailable
	}
	slices.Sort(silent)
	next := "start " + name + " with its data"
	if len(silent) > 0 {
		next = "first start, repair or replace " + strings.Join(silent, ", ") + " (`conclave member replace " + silent[0] + "`)"
	}
	return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q cannot be removed: of the %d other voting members, %d are running, which is not a quorum; %s",
		name, len(others), len(running), next)
}

// follows reports whether a node takes part in a shard: it has the same leader and term as this
// node. A node with the wrong data responds too, but does not. One that responds gets
// peers.StatusTimeout to find the leader.
func (c *Controller) follows(ctx context.Context, name string, s *replica.Replica) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.StatusTimeout)
	defer cancel()
	for {
		shards, err := c.peers.Shards(ctx, name)
		if err != nil {
			return false
		}
		own, _ := s.Leadership()
		if slices.ContainsFunc(shards, func(theirs api.ShardStatus) bool {
			return theirs.Shard == s.Shard() && own.Leader != 0 && theirs.Term == own.Term && theirs.Leader == c.catalog.NameOf(own.Leader)
		}) {
			return true
		}
		if !pause.For(ctx, pollPause) {
			return false
		}
	}
}

// counts reports whether a node that follows also counts. One whose disk hangs still remembers its leader.
func (c *Controller) counts(name string, s *replica.Replica) bool {
	return name == c.self || api.ActiveIn(c.peers.Reports().Of(name).Status, s.Shard())
}

// mayReplace returns an error if a node cannot be replaced safely. node is its record, nil if it
// has none. The checks precede the command, because the old node is out as soon as that commits.
func (c *Controller) mayReplace(ctx context.Context, name string, node *logv1.Node) error {
	if c.replicas.Alone() {
		return api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "the only node of a cluster cannot be replaced: no other node has its data")
	}
	id := node.GetReplicaId()
	switch stage := node.GetStage(); {
	case node == nil && c.catalog.Awaited(name):
		id = c.catalog.InitialReplica(name)
	case node.GetIncarnation() == 0, stage == logv1.Node_STAGE_REMOVING:
		return nil // the command rejects it, or changes nothing
	}
	if name == c.self || c.follows(ctx, name, c.replicas.System()) {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q is running with its data, so it is not replaced; "+
			"find the failed node with `conclave member list`, or stop %s first if you mean to discard its data", name, name)
	}
	for _, s := range c.everywhere() {
		if err := c.MayRemove(ctx, s, name, id, true); err != nil {
			return err
		}
	}
	return c.checkShardsOf(ctx, name)
}

// checkShardsOf returns an error if a placed shard has a replica on a node and no leader. It could
// not replace that replica, which may have the only copy of its data.
func (c *Controller) checkShardsOf(ctx context.Context, name string) error {
	if !c.catalog.Placed() {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, 3*c.electionTimeout)
	defer cancel()
	for _, shard := range c.catalog.Shards()[1:] {
		if !c.catalog.Hosts(name, shard) || c.locator.Leader(shard).Known {
			continue
		}
		if _, err := c.locator.WaitLeader(waiting, shard); err != nil {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "shard %d has a replica on node %q and no quorum: start its nodes (see `conclave shard list`) "+
				"or, if they are lost, save its data and run `conclave shard drop %d --lost`", shard, name, shard)
		}
	}
	return nil
}

// lastFounder returns the highest replica ID of a founder other than except that has never
// registered, or 0. A new node needs a higher one, and the table only has the registered ones.
func (c *Controller) lastFounder(ctx context.Context, except string) (id uint64, err error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return 0, err
	}
	for _, founder := range c.catalog.Unstarted() {
		name := founder.GetName()
		if name == except || slices.ContainsFunc(nodes, func(n *logv1.Node) bool { return n.GetName() == name }) {
			continue
		}
		id = max(id, founder.GetReplicaId())
	}
	return id, nil
}

// registerAbsent registers a founder that has never started, with a data directory that does not
// exist, so that it can be removed or replaced like any failed node. The record also keeps its
// replica ID from being given to another node.
func (c *Controller) registerAbsent(ctx context.Context, name string) error {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if stage := node.GetStage(); stage == logv1.Node_STAGE_ADDING || stage == logv1.Node_STAGE_REMOVING {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE,
				"a membership change of node %q is in progress: run this command again when `conclave member list` shows that it has finished", node.GetName())
		}
	}
	node := c.catalog.Founder(name)
	node.Incarnation, node.Format = max(1, rand.Uint64()), c.catalog.Format()
	result, err := c.router.Propose(ctx, api.SystemShard, &logv1.Command{Body: &logv1.Command_RegisterNode{RegisterNode: &logv1.RegisterNode{Node: node}}})
	if err == nil && result.GetRefusal() != nil {
		err = api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q has just started or changed: check `conclave member list`, and run this command again if needed", name)
	}
	return err
}

// caughtUp returns an error unless a node's replica applies, within an election timeout,
// everything that this node's has applied now. Otherwise its vote would only count against a
// majority.
func (c *Controller) caughtUp(ctx context.Context, s *replica.Replica, node *logv1.Node) error {
	last := s.State().Applied()
	ctx, cancel := context.WithTimeout(ctx, c.electionTimeout)
	defer cancel()
	for {
		applied, err := c.peers.Applied(ctx, node.GetName(), s.Shard())
		if err == nil && applied >= last {
			return nil
		}
		if !pause.For(ctx, pollPause) {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE,
				"node %q has not caught up in shard %d: start it, or wait until it has the data", node.GetName(), s.Shard())
		}
	}
}
