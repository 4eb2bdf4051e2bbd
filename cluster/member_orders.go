package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// An order changes the members in one command. The rest is done by the leader of the system
// shard, whoever that is by then (settle.go), so an order survives the node that took it. If
// its effect does not come in time, the calls in this file return ErrUnavailable.

// unnamed reports whether a node was added without a name and has not said one yet.
func unnamed(name string) bool { return strings.HasPrefix(name, "#") }

// GivenName returns the name of a node, empty if it was added without one and has not said one
// yet.
func GivenName(node *logv1.Node) string {
	if unnamed(node.GetName()) {
		return ""
	}
	return node.GetName()
}

// AddMember makes room for a new node. Start it afterwards, with an empty data directory and
// Config.JoinExisting. It votes when it has caught up or, if it is a learner, when it is
// promoted. Without a name, it is recognized by its URL. The call is idempotent until the node
// registers.
func (c *Cluster) AddMember(ctx context.Context, name, url string, learner bool) (*logv1.Node, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if _, err := parsePeerURL(url); err != nil {
		return nil, refused(logv1.Reason_REASON_INVALID_ARGUMENT, "%v", err)
	}
	if unnamed(name) {
		return nil, refused(logv1.Reason_REASON_INVALID_ARGUMENT, "the name of a node cannot begin with #")
	}
	last, err := c.lastFounder(ctx, "")
	if err != nil {
		return nil, err
	}
	result, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_AddNode{
		AddNode: &logv1.AddNode{Name: name, PeerUrl: url, Learner: learner, LastFounderId: last},
	}})
	node := result.GetAddNode().GetNode()
	if _, rejected := errors.AsType[*RefusedError](err); rejected {
		node, err = c.addedBefore(ctx, name, url, learner, err)
	}
	if err != nil {
		return nil, err
	}
	// The new node may ask at once, before the directory has followed the commit.
	stale := c.shards[systemShard].machine.WaitApplied(ctx, result.GetIndex())
	if stale == nil {
		stale = c.directory.load(ctx)
	}
	if stale != nil {
		c.log.Warn().Err(stale).Msg("cannot read the membership after adding a member")
	}
	return node, nil
}

// addedBefore returns the node that an identical call added, if it has not registered yet, and
// otherwise rejection. The state machine recognizes a retry only by name, and only while the
// addition is in progress; that of a learner completes before the node starts.
func (c *Cluster) addedBefore(ctx context.Context, name, url string, learner bool, rejection error) (*logv1.Node, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if GivenName(node) == name && node.GetPeerUrl() == url && node.GetLearner() == learner &&
			node.GetJoinsAsLearner() && node.GetIncarnation() == 0 && node.GetStage() != logv1.Node_STAGE_REMOVING {
			return node, nil
		}
	}
	return nil, rejection
}

// RemoveMember takes a node out of the cluster for good, unless too few others run to go on
// without it.
func (c *Cluster) RemoveMember(ctx context.Context, name string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	node, err := c.onRecord(ctx, name)
	if err != nil {
		return err
	}
	cmd := &logv1.Command{Body: &logv1.Command_RemoveNode{RemoveNode: &logv1.RemoveNode{Name: name, ReplicaId: node.GetReplicaId()}}}
	absent := node == nil && c.directory.awaited(name)
	if absent {
		node = c.directory.founder(name)
	}
	if stage := node.GetStage(); stage != logv1.Node_STAGE_REMOVING && stage != logv1.Node_STAGE_REMOVED { // not a retry
		for _, shard := range c.id.shards() {
			if err := c.mayRemove(ctx, shard, name, node.GetReplicaId(), false); err != nil {
				return err
			}
		}
	}
	if absent {
		if err := c.registerAbsent(ctx, name, cmd); err != nil {
			return err
		}
	}
	result, err := c.proposeSystem(ctx, cmd)
	if err != nil {
		return err
	}
	return c.untilSettled(ctx, result.GetRemoveNode().GetNode(), result.GetIndex())
}

// PromoteMember gives a learner its vote, unless it has not caught up.
func (c *Cluster) PromoteMember(ctx context.Context, name string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	node, err := c.onRecord(ctx, name)
	if err != nil {
		return err
	}
	if node.GetLearner() {
		for _, shard := range c.id.shards() {
			if err := c.caughtUp(ctx, shard, node); err != nil {
				return err
			}
		}
	}
	result, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_PromoteNode{
		PromoteNode: &logv1.PromoteNode{Name: name},
	}})
	if err != nil {
		return err
	}
	return c.untilSettled(ctx, result.GetPromoteNode().GetNode(), result.GetIndex())
}

// UpdateMember changes the peer URL at which the others look for a node. A running node stays in
// use at its current address. When the node starts again, its own configuration counts.
func (c *Cluster) UpdateMember(ctx context.Context, name, url string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if _, err := parsePeerURL(url); err != nil {
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "%v", err)
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	for _, node := range WithUnstarted(nodes, c.directory.unstarted()) {
		if node.GetName() != name && node.GetPeerUrl() == url {
			return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "%s is the peer URL of node %q; see `conclave member list`", url, node.GetName())
		}
	}
	if c.directory.awaited(name) && !slices.ContainsFunc(nodes, func(n *logv1.Node) bool { return n.GetName() == name }) {
		return refused(logv1.Reason_REASON_WRONG_STATE,
			"node %q has never started; start it with the new URL in --initial-advertise-peer-urls and --initial-cluster", name)
	}
	_, err = c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_UpdateNode{
		UpdateNode: &logv1.UpdateNode{Name: name, PeerUrl: url},
	}})
	return err
}

// ReplaceMember replaces a node whose data is lost: it takes the node's replicas out of the
// shards and adds those of a new node with the same name. Start the new node afterwards, with
// an empty data directory. A node that is running with its data is not replaced.
func (c *Cluster) ReplaceMember(ctx context.Context, name string) (*logv1.Node, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	old, err := c.onRecord(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := c.mayReplace(ctx, name, old); err != nil {
		return nil, err
	}
	last, err := c.lastFounder(ctx, name)
	if err != nil {
		return nil, err
	}
	order := &logv1.ReplaceNode{Name: name, Staged: true, LastFounderId: last}
	cmd := &logv1.Command{Body: &logv1.Command_ReplaceNode{ReplaceNode: order}}
	if encoded, err := cmd.MarshalVT(); err != nil || c.knownToAll(encoded) != nil {
		order.Staged = false // the leader may have a program that leaves the rest to this node
	}
	if old == nil && c.directory.awaited(name) {
		if err := c.registerAbsent(ctx, name, cmd); err != nil {
			return nil, err
		}
	}
	result, err := c.proposeSystem(ctx, cmd)
	if err != nil {
		return nil, err
	}
	node := result.GetReplaceNode().GetNode()
	if node.GetJoinsAsLearner() && !node.GetLearner() {
		return node, nil // it was added and has never started; that change ends when it does
	}
	if order.GetStaged() {
		return node, c.untilSettled(ctx, node, result.GetIndex())
	}
	node.RemovedReplicaId = result.GetReplaceNode().GetRemovedReplicaId()
	for _, shard := range c.id.shards() {
		if err := c.insist(ctx, func(ctx context.Context) error { return c.enter(ctx, shard, node) }); err != nil {
			return nil, fmt.Errorf("node %q is being replaced, but not yet in shard %d; run the replacement again: %w",
				name, shard, err)
		}
	}
	return node, nil
}

// nodes returns the node table with everything that is acknowledged, including the nodes that
// were removed.
func (c *Cluster) nodes(ctx context.Context) ([]*logv1.Node, error) {
	answer, err := c.Query(ctx, systemShard, ReadOptions{},
		&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}})
	return answer.GetListNodes().GetNodes(), err
}

// onRecord returns the record of a node with everything that is acknowledged, nil if there is
// none.
func (c *Cluster) onRecord(ctx context.Context, name string) (*logv1.Node, error) {
	nodes, err := c.nodes(ctx)
	for _, node := range nodes {
		if node.GetName() == name {
			return node, err
		}
	}
	return nil, err
}

// untilSettled waits until the shards have the members that an order asked for. index is that
// of the order.
func (c *Cluster) untilSettled(ctx context.Context, node *logv1.Node, index uint64) error {
	if err := c.shards[systemShard].machine.WaitApplied(ctx, index); err != nil {
		return ErrUnavailable
	}
	if err := c.directory.load(ctx); err != nil {
		return ErrUnavailable
	}
	for {
		changed := c.directory.change()
		now := c.directory.node(node.GetName())
		if now.GetReplicaId() != node.GetReplicaId() || now.GetStage() == logv1.Node_STAGE_UNSPECIFIED {
			return nil
		}
		select {
		case <-changed:
		case <-c.stopped.Done():
			return ErrStopped
		case <-ctx.Done():
			return ErrUnavailable
		}
	}
}
