package membership

import (
	"context"
	"errors"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Add adds a node to the node table. Start it afterwards, with an empty data directory and
// Config.JoinExisting. It votes once it has caught up or, if it is a learner, when it is
// promoted. Without a name, it is recognized by its URL. The call is idempotent until the node
// registers.
func (c *Controller) Add(ctx context.Context, name, url string, learner bool) (*logv1.Node, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	if _, err := api.PeerAddress(url); err != nil {
		return nil, api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "%v", err)
	}
	if catalog.Unnamed(name) {
		return nil, api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "a node name must not start with #")
	}
	last, err := c.lastFounder(ctx, "")
	if err != nil {
		return nil, err
	}
	result, err := c.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_AddNode{
		AddNode: &logv1.AddNode{Name: name, PeerUrl: url, Learner: learner, LastFounderId: last},
	}})
	node := result.GetAddNode().GetNode()
	if _, rejected := errors.AsType[*api.RefusedError](err); rejected {
		node, err = c.addedBefore(ctx, name, url, learner, err)
	}
	if err != nil {
		return nil, err
	}
	// The new node may ask at once, before the catalog has followed the commit.
	if err := c.catalog.LoadAt(ctx, result.GetIndex()); err != nil {
		c.log.Warn().Err(err).Msg("cannot read the membership after adding a member")
	}
	return node, nil
}

// addedBefore returns the node that an identical call added, if it has not registered yet, and
// otherwise rejection. The state machine recognizes a retry only by name, and only while the
// addition is in progress; that of a learner completes before the node starts.
func (c *Controller) addedBefore(ctx context.Context, name, url string, learner bool, rejection error) (*logv1.Node, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if catalog.GivenName(node) == name && node.GetPeerUrl() == url && node.GetLearner() == learner &&
			node.GetJoinsAsLearner() && node.GetIncarnation() == 0 && node.GetStage() != logv1.Node_STAGE_REMOVING {
			return node, nil
		}
	}
	return nil, rejection
}

// Remove removes a node permanently, unless the running nodes would have no quorum without it. With
// placement, its data replicas first move to other nodes.
func (c *Controller) Remove(ctx context.Context, name string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	node, err := c.record(ctx, name)
	if err != nil {
		return err
	}
	cmd := &logv1.Command{Body: &logv1.Command_RemoveNode{RemoveNode: &logv1.RemoveNode{Name: name, ReplicaId: node.GetReplicaId()}}}
	absent := node == nil && c.catalog.Awaited(name)
	if absent {
		node = c.catalog.Founder(name)
	}
	if stage := node.GetStage(); stage != logv1.Node_STAGE_REMOVING && stage != logv1.Node_STAGE_REMOVED { // not a retry
		if err := c.checkShardsOf(ctx, name); err != nil {
			return err
		}
		for _, s := range c.everywhere() {
			if err := c.MayRemove(ctx, s, name, node.GetReplicaId(), false); err != nil {
				return err
			}
		}
	}
	if absent {
		if err := c.registerAbsent(ctx, name); err != nil {
			return err
		}
	}
	result, err := c.router.ProposeSystem(ctx, cmd)
	if err != nil {
		return err
	}
	return c.untilReconciled(ctx, result.GetRemoveNode().GetNode(), result.GetIndex())
}

// Promote gives a learner its vote, unless it has not caught up.
func (c *Controller) Promote(ctx context.Context, name string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	node, err := c.record(ctx, name)
	if err != nil {
		return err
	}
	if node.GetLearner() {
		for _, s := range c.everywhere() {
			if err := c.caughtUp(ctx, s, node); err != nil {
				return err
			}
		}
	}
	result, err := c.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_PromoteNode{
		PromoteNode: &logv1.PromoteNode{Name: name},
	}})
	if err != nil {
		return err
	}
	return c.untilReconciled(ctx, result.GetPromoteNode().GetNode(), result.GetIndex())
}

// Update changes the peer URL at which the others look for a node. A running node stays in
// use at its current address. When the node starts again, its own configuration takes precedence.
func (c *Controller) Update(ctx context.Context, name, url string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	if _, err := api.PeerAddress(url); err != nil {
		return api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "%v", err)
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	for _, node := range catalog.WithUnstarted(nodes, c.catalog.Unstarted()) {
		if node.GetName() != name && node.GetPeerUrl() == url {
			return api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "%s is the peer URL of node %q; see `conclave member list`", url, node.GetName())
		}
	}
	if c.catalog.Awaited(name) && !slices.ContainsFunc(nodes, func(n *logv1.Node) bool { return n.GetName() == name }) {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"node %q has never started; start it with the new URL in --initial-advertise-peer-urls and --initial-cluster", name)
	}
	_, err = c.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_UpdateNode{
		UpdateNode: &logv1.UpdateNode{Name: name, PeerUrl: url},
	}})
	return err
}

// Replace replaces a node whose data is lost: it takes the node's replicas out of the
// shards and adds those of a new node with the same name. Start the new node afterwards, with
// an empty data directory. A node that is running with its data is not replaced.
func (c *Controller) Replace(ctx context.Context, name string) (*logv1.Node, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	old, err := c.record(ctx, name)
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
	if old == nil && c.catalog.Awaited(name) {
		if err := c.registerAbsent(ctx, name); err != nil {
			return nil, err
		}
	}
	result, err := c.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_ReplaceNode{
		ReplaceNode: &logv1.ReplaceNode{Name: name, Staged: true, LastFounderId: last},
	}})
	if err != nil {
		return nil, err
	}
	node := result.GetReplaceNode().GetNode()
	if node.GetJoinsAsLearner() && !node.GetLearner() {
		return node, nil // it was added and has never started; that change ends when it does
	}
	return node, c.untilReconciled(ctx, node, result.GetIndex())
}

// untilReconciled waits until the shards have the members that a change asked for. index is
// that of its command.
func (c *Controller) untilReconciled(ctx context.Context, node *logv1.Node, index uint64) error {
	if err := c.catalog.LoadAt(ctx, index); err != nil {
		return api.ErrUnavailable
	}
	for {
		changed := c.catalog.Changed()
		now := c.catalog.Node(node.GetName())
		if now.GetReplicaId() != node.GetReplicaId() || now.GetStage() == logv1.Node_STAGE_UNSPECIFIED {
			return nil
		}
		select {
		case <-changed:
		case <-c.stopping.Done():
			return api.ErrStopped
		case <-ctx.Done():
			return api.ErrUnavailable
		}
	}
}
