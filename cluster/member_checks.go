package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// lastFounderFormat is the command format that has AddNode.last_founder_id.
const lastFounderFormat = 8

// mayRemove returns an error if a shard would have no quorum without a replica. If replaced is
// set, a replica that is not running yet takes its vote.
func (c *Cluster) mayRemove(ctx context.Context, shard uint64, name string, replica uint64, replaced bool) error {
	members, err := c.membership(ctx, shard)
	if err != nil {
		return err
	}
	if _, votes := members.Nodes[replica]; !votes {
		return nil
	}
	delete(members.Nodes, replica)
	if len(members.Nodes) == 0 {
		return refused(logv1.Reason_REASON_WRONG_STATE,
			"node %q is the only one that votes, so it cannot be removed; first add another with `conclave member add`", name)
	}
	var running, silent []string
	var mu sync.Mutex
	var asking sync.WaitGroup
	for other := range members.Nodes {
		asking.Go(func() {
			voter := c.directory.nameOf(other)
			works := c.follows(ctx, voter, shard)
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
	voters := len(members.Nodes)
	if replaced {
		voters++
	}
	if len(running) > voters/2 {
		return nil
	}
	if ctx.Err() != nil {
		return ErrUnavailable
	}
	slices.Sort(silent)
	next := "start " + name + " with its data"
	if len(silent) > 0 {
		next = "first start or replace " + strings.Join(silent, ", ") + " (`conclave member replace " + silent[0] + "`)"
	}
	return refused(logv1.Reason_REASON_WRONG_STATE, "node %q cannot leave: of the %d others that vote, %d run, which is not a quorum; %s",
		name, len(members.Nodes), len(running), next)
}

// follows reports whether a node takes part in a shard: it has the same leader and term as this
// node. A node with the wrong data responds too, but does not. One that responds gets
// reachTimeout to find the leader.
func (c *Cluster) follows(ctx context.Context, name string, shard uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	for {
		shards, err := c.statusOf(ctx, name)
		if err != nil {
			return false
		}
		own, _ := c.shards[shard].leader()
		if slices.ContainsFunc(shards, func(s ShardStatus) bool {
			return s.Shard == shard && own.LeaderID != 0 && s.Term == own.Term && s.Leader == c.directory.nameOf(own.LeaderID)
		}) {
			return true
		}
		if !pause.For(ctx, joinPause/10) {
			return false
		}
	}
}

// mayReplace returns an error if a node cannot be replaced safely. node is its record, nil if it
// has none. The checks precede the command, because the old node is out as soon as that commits.
func (c *Cluster) mayReplace(ctx context.Context, name string, node *logv1.Node) error {
	if c.alone.Load() {
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "the only node of a cluster cannot be replaced: no other node has its data")
	}
	replica := node.GetReplicaId()
	switch stage := node.GetStage(); {
	case node == nil && c.directory.awaited(name):
		replica = c.directory.initialReplica(name)
	case node.GetIncarnation() == 0, stage == logv1.Node_STAGE_REMOVING:
		return nil // the command rejects it, or changes nothing
	}
	if name == c.id.Name || c.follows(ctx, name, systemShard) {
		return refused(logv1.Reason_REASON_WRONG_STATE, "node %q is running with its data, so it is not replaced; "+
			"find the failed node with `conclave member list`, or stop %s first if you mean to discard its data", name, name)
	}
	for _, shard := range c.id.shards() {
		if err := c.mayRemove(ctx, shard, name, replica, true); err != nil {
			return err
		}
	}
	return nil
}

// lastFounder returns the highest replica ID of a founder other than except that has never
// registered, or 0. A new node needs a higher one, and the table only has the registered ones.
func (c *Cluster) lastFounder(ctx context.Context, except string) (replica uint64, err error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return 0, err
	}
	for _, founder := range c.directory.unstarted() {
		name := founder.GetName()
		if name == except || slices.ContainsFunc(nodes, func(n *logv1.Node) bool { return n.GetName() == name }) {
			continue
		}
		if c.commonFormat() < lastFounderFormat {
			return 0, refused(logv1.Reason_REASON_WRONG_STATE,
				"node %q has never started; start it first, or run `conclave member remove %s`", name, name)
		}
		replica = max(replica, founder.GetReplicaId())
	}
	return replica, nil
}

// registerAbsent registers a founder that has never started, with a data directory that does not
// exist, so that it can be removed or replaced like any failed node. The record also keeps its
// replica ID from being given to another node.
func (c *Cluster) registerAbsent(ctx context.Context, name string, next *logv1.Command) error {
	// The founder cannot start afterwards, so the next command must not be rejected.
	encoded, err := next.MarshalVT()
	if err == nil {
		err = c.knownToAll(encoded)
	}
	if err != nil {
		return err
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if stage := node.GetStage(); stage == logv1.Node_STAGE_ADDING || stage == logv1.Node_STAGE_REMOVING {
			return refused(logv1.Reason_REASON_WRONG_STATE,
				"the change of node %q is not finished: run this command again when `conclave member list` shows that it is", node.GetName())
		}
	}
	node := c.directory.founder(name)
	node.Incarnation, node.Format = max(1, rand.Uint64()), c.commonFormat()
	result, err := c.Propose(ctx, systemShard, &logv1.Command{Body: &logv1.Command_RegisterNode{RegisterNode: &logv1.RegisterNode{Node: node}}})
	if err == nil && result.GetRefusal() != nil {
		err = refused(logv1.Reason_REASON_WRONG_STATE, "node %q has just started or changed: check `conclave member list`, and run this command again if needed", name)
	}
	return err
}
