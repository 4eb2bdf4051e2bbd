package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// memberTimeout bounds one attempt to change members. A request can get lost with the
// leader that it was forwarded to, and it blocks the next one until it times out.
const memberTimeout = 2 * time.Second

// settleMembers makes Raft's members agree with the node table, which is the wish. It returns
// false if work is left. It keeps nothing but the table, so any next leader can go on.
//
// Each step is one change of one shard by one replica, after a look at the current members:
//
//   - A node that is added gets into the system shard first, because it needs the node table
//     to know the others. It gets its votes there last, so that a member votes everywhere.
//   - A node that is removed leaves the system shard last. Until then the others talk to it,
//     and its votes help to remove it from the other shards.
func (c *Cluster) settleMembers(ctx context.Context) bool {
	nodes, err := c.nodes(ctx)
	if err != nil || c.directory.read(ctx) != nil { // before a shard has a replica elsewhere; see Cluster.alone
		return false
	}
	settled := true
	for _, node := range nodes {
		if err := c.settle(ctx, node); err != nil {
			c.log.Debug().Err(err).Str("node", node.GetName()).Msg("the members do not agree with the node table yet")
			settled = false
		}
	}
	return settled
}

// errUnsettled means that a node cannot get on yet.
var errUnsettled = errors.New("not yet")

// settle does what the stage of a node asks for.
func (c *Cluster) settle(ctx context.Context, node *logv1.Node) error {
	system, data := c.id.shards()[:1], c.id.DataShards
	shards, step := slices.Concat(data, system), c.leave
	switch node.GetStage() {
	case logv1.Node_STAGE_REMOVING:
		if node.GetName() == c.id.Name { // another leader goes on
			return errors.Join(errUnsettled, c.handOverShard(ctx, c.shards[systemShard]))
		}
	case logv1.Node_STAGE_ADDING:
		if unnamed(node.GetName()) {
			return nil // it starts later, and then says its name
		}
		for _, shard := range c.id.shards() {
			if err := c.attempt(ctx, shard, node, c.enter); err != nil {
				return err
			}
		}
		if !node.GetLearner() {
			if node.GetJoinsAsLearner() && node.GetIncarnation() == 0 {
				return nil // it starts later, and then registers
			}
			step = c.promote
			break
		}
		shards = nil
	case logv1.Node_STAGE_REMOVED: // a former leader can have added it with its last breath
		if c.directory.nameOf(node.GetReplicaId()) != "" {
			return nil // the record is from before a restore, which gave its replica ID to a founder
		}
	default:
		return nil
	}
	for _, shard := range shards {
		if err := c.attempt(ctx, shard, node, step); err != nil {
			return err
		}
	}
	if node.GetStage() == logv1.Node_STAGE_REMOVED {
		return nil
	}
	_, err := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_FinishNode{FinishNode: &logv1.FinishNode{
		Name: node.GetName(), ReplicaId: node.GetReplicaId(), Stage: node.GetStage(),
	}}})
	return err
}

// attempt runs one step, for no longer than memberTimeout.
func (c *Cluster) attempt(ctx context.Context, shard uint64, node *logv1.Node, step func(context.Context, uint64, *logv1.Node) error) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	return step(ctx, shard, node)
}

// insist repeats attempts until one succeeds or ctx is done.
func (c *Cluster) insist(ctx context.Context, attempt func(context.Context) error) error {
	for {
		limited, cancel := context.WithTimeout(ctx, memberTimeout)
		err := attempt(limited)
		cancel()
		if err == nil {
			return nil
		}
		c.log.Debug().Err(err).Msg("cannot change the members yet")
		if !pause.For(ctx, joinPause/10) {
			return ErrUnavailable
		}
	}
}

// enter gives a node its replica in a shard, in place of the one that it replaces.
func (c *Cluster) enter(ctx context.Context, shard uint64, node *logv1.Node) error {
	if replaced := node.GetRemovedReplicaId(); replaced != 0 {
		if err := c.remove(ctx, shard, node.GetName(), replaced); err != nil {
			return err
		}
	}
	members, err := c.membership(ctx, shard)
	if err != nil || has(members, node.GetReplicaId()) {
		return err
	}
	request, as := (*dragonboat.NodeHost).SyncRequestAddReplica, "with a vote"
	if node.GetJoinsAsLearner() {
		request, as = (*dragonboat.NodeHost).SyncRequestAddNonVoting, "without a vote"
	}
	target := nodeHostID(c.id.ClusterID, node.GetName(), node.GetGeneration())
	err = c.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return request(nh, ctx, shard, node.GetReplicaId(), target, members.ConfigChangeID)
	})
	return c.changed(err, shard, node.GetName(), "joined "+as)
}

// promote gives the replica of a node its vote in a shard.
func (c *Cluster) promote(ctx context.Context, shard uint64, node *logv1.Node) error {
	members, err := c.membership(ctx, shard)
	if err != nil || members.Nodes[node.GetReplicaId()] != "" {
		return err
	}
	if err := c.caughtUp(ctx, shard, node); err != nil {
		return err
	}
	target := nodeHostID(c.id.ClusterID, node.GetName(), node.GetGeneration())
	err = c.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return nh.SyncRequestAddReplica(ctx, shard, node.GetReplicaId(), target, members.ConfigChangeID)
	})
	return c.changed(err, shard, node.GetName(), "votes")
}

// leave takes the replicas of a node out of a shard.
func (c *Cluster) leave(ctx context.Context, shard uint64, node *logv1.Node) error {
	for _, replica := range []uint64{node.GetRemovedReplicaId(), node.GetReplicaId()} {
		if err := c.remove(ctx, shard, node.GetName(), replica); err != nil {
			return err
		}
	}
	return nil
}

// remove takes a replica of a node out of a shard.
func (c *Cluster) remove(ctx context.Context, shard uint64, name string, replica uint64) error {
	members, err := c.membership(ctx, shard)
	if err != nil || !has(members, replica) {
		return err
	}
	if err := c.mayRemove(ctx, shard, name, replica, false); err != nil {
		return err
	}
	// A leader that removes itself stops before all others know that it did. If only one is
	// left, that one would wait for its vote for ever.
	s := c.shards[shard]
	if info, _ := s.leader(); info.LeaderID == replica {
		if err := c.transfer(ctx, s, c.directory.node(c.id.Name)); err != nil {
			return err
		}
	}
	err = c.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
		return nh.SyncRequestDeleteReplica(ctx, shard, replica, members.ConfigChangeID)
	})
	return c.changed(err, shard, name, "left")
}

// changed logs a change of a shard's members, and returns err.
func (c *Cluster) changed(err error, shard uint64, name, what string) error {
	if err == nil {
		c.log.Info().Uint64("shard", shard).Str("node", name).Msg("the members changed: the node " + what)
	}
	return err
}

// membership returns the members of a shard with everything that is committed. A request that
// gets lost with a leader is repeated.
func (c *Cluster) membership(ctx context.Context, shard uint64) (*dragonboat.Membership, error) {
	for {
		_, moved := c.shards[shard].leader()
		attempt, cancel := context.WithTimeout(ctx, readTimeout)
		go func() {
			select {
			case <-moved:
				cancel()
			case <-attempt.Done():
			}
		}()
		var members *dragonboat.Membership
		err := c.raft.await(attempt, func(ctx context.Context, nh *dragonboat.NodeHost) (err error) {
			members, err = nh.SyncGetShardMembership(ctx, shard)
			return err
		})
		cancel()
		if err == nil {
			return members, nil
		}
		if c.stopped.Err() != nil || errors.Is(err, dragonboat.ErrShardNotFound) {
			return nil, ErrStopped
		}
		if ctx.Err() != nil {
			return nil, ErrUnavailable
		}
		pause.Unless(ctx, moved, readPause)
	}
}

// has reports whether a replica is a member, with or without a vote.
func has(members *dragonboat.Membership, replica uint64) bool {
	_, votes := members.Nodes[replica]
	_, listens := members.NonVotings[replica]
	return votes || listens
}

// caughtUp returns an error unless a node's replica applies, within an election timeout,
// everything that this node's has applied now. Otherwise its vote would only count against a
// majority.
func (c *Cluster) caughtUp(ctx context.Context, shard uint64, node *logv1.Node) error {
	last := c.shards[shard].machine.Applied()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(c.cfg.ElectionTicks)*c.cfg.Tick)
	defer cancel()
	for {
		applied, err := c.appliedBy(ctx, node.GetName(), shard)
		if err == nil && applied >= last {
			return nil
		}
		if !pause.For(ctx, joinPause/10) {
			return refused(logv1.Reason_REASON_WRONG_STATE,
				"node %q has not caught up in shard %d: start it, or wait until it has the data", node.GetName(), shard)
		}
	}
}
