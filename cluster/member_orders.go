package cluster

import (
	"context"
	"errors"
	"fmt"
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
	if err := c.allStarted(ctx, ""); err != nil {
		return nil, err
	}
	result, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_AddNode{
		AddNode: &logv1.AddNode{Name: name, PeerUrl: url, Learner: learner},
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
	order := &logv1.RemoveNode{Name: name, ReplicaId: node.GetReplicaId()}
	if node == nil && c.directory.awaited(name) {
		order.ReplicaId = c.directory.initialReplica(name)
	}
	for _, shard := range c.id.shards() {
		if err := c.mayRemove(ctx, shard, name, order.GetReplicaId()); err != nil {
			return err
		}
	}
	result, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_RemoveNode{RemoveNode: order}})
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

// UpdateMember changes the peer URL at which the others look for a node. When the node starts
// again, its own configuration counts.
func (c *Cluster) UpdateMember(ctx context.Context, name, url string) error {
	if _, err := parsePeerURL(url); err != nil {
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "%v", err)
	}
	_, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_UpdateNode{
		UpdateNode: &logv1.UpdateNode{Name: name, PeerUrl: url},
	}})
	return err
}

// ReplaceMember replaces a node whose data is lost: it takes the node's replicas out of the
// shards and adds those of a new node with the same name. Start the new node afterwards, with
// an empty data directory.
func (c *Cluster) ReplaceMember(ctx context.Context, name string) (*logv1.Node, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	if err := c.mayReplace(ctx, name); err != nil {
		return nil, err
	}
	order := &logv1.ReplaceNode{Name: name, Staged: true}
	cmd := &logv1.Command{Body: &logv1.Command_ReplaceNode{ReplaceNode: order}}
	if encoded, err := cmd.MarshalVT(); err != nil || c.knownToAll(encoded) != nil {
		order.Staged = false // the leader may have a program that leaves the rest to this node
	}
	result, err := c.proposeSystem(ctx, cmd)
	if err != nil {
		return nil, err
	}
	node := result.GetReplaceNode().GetNode()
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

// mayReplace returns an error if a node cannot be replaced safely.
func (c *Cluster) mayReplace(ctx context.Context, name string) error {
	if c.alone.Load() {
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "the only node of a cluster cannot be replaced: no other node has its data")
	}
	if name == c.id.Name {
		return refused(logv1.Reason_REASON_INVALID_ARGUMENT, "a node cannot replace itself: run the replacement on another node")
	}
	return c.allStarted(ctx, name)
}

// allStarted returns an error if a member other than except has never registered. A new node
// needs a replica ID that no member has, and the table only has those of registered ones.
func (c *Cluster) allStarted(ctx context.Context, except string) error {
	members, err := c.membership(ctx, systemShard)
	if err != nil {
		return err
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		delete(members.Nodes, node.GetReplicaId())
	}
	for replica := range members.Nodes {
		if name := c.directory.nameOf(replica); name != except && name != "" {
			return refused(logv1.Reason_REASON_WRONG_STATE, "node %q has never started; start it first, or remove it", name)
		}
	}
	return nil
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
