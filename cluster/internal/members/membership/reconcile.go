package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// memberTimeout bounds one attempt to change members. A request can get lost with the
// leader that it was forwarded to, and it blocks the next one until it times out.
const memberTimeout = 2 * time.Second

// reconcileAll makes Raft's members agree with the node table, which is the desired state. It returns
// false if work is left. It keeps nothing but the table, so any next leader can continue.
//
// Each step is one change of one shard by one replica, after reading the current members:
//
//   - A node that is added gets into the system shard first, because it needs the node table
//     to know the others. It gets its votes there last, so that a member votes everywhere.
//   - A node that is removed leaves the system shard last. Until then the others talk to it,
//     and its votes help to remove it from the other shards.
func (c *Controller) reconcileAll(ctx context.Context) bool {
	nodes, err := c.nodes(ctx)
	if err != nil || c.catalog.Refresh(ctx) != nil { // before a shard has a replica elsewhere; see Host.SetAlone
		return false
	}
	done := true
	for _, node := range nodes {
		if err := c.reconcile(ctx, node); err != nil {
			c.log.Debug().Err(err).Str("peer", node.GetName()).Msg("the Raft membership does not match the node table yet")
			done = false
		}
	}
	return done
}

// errPending means that a node cannot get on yet.
var errPending = errors.New("not yet")

// reconcile does what the stage of a node asks for.
func (c *Controller) reconcile(ctx context.Context, node *logv1.Node) error {
	all := c.everywhere()
	system, data := all[:1], all[1:]
	shards, step := slices.Concat(data, system), c.leave
	switch node.GetStage() {
	case logv1.Node_STAGE_REMOVING:
		if c.catalog.Placed() && slices.ContainsFunc(c.catalog.Table().Rows(), func(s *logv1.Shard) bool { return catalog.ReplicaOn(s, node.GetName()) != nil }) {
			return errPending // its replicas move first
		}
		if node.GetName() == c.self { // another leader continues
			return errors.Join(errPending, c.leadership.Resign(ctx, c.replicas.System()))
		}
	case logv1.Node_STAGE_ADDING:
		if catalog.Unnamed(node.GetName()) {
			return nil // it starts later, and then reports its name
		}
		for _, s := range c.everywhere() {
			if err := c.attempt(ctx, s, node, c.enter); err != nil {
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
	case logv1.Node_STAGE_REMOVED: // a former leader can have added it just before it stepped down
		if c.catalog.NameOf(node.GetReplicaId()) != "" {
			return nil // the record is from before a restore, which gave its replica ID to a founder
		}
	default:
		return nil
	}
	for _, s := range shards {
		if err := c.attempt(ctx, s, node, step); err != nil {
			return err
		}
	}
	if node.GetStage() == logv1.Node_STAGE_REMOVED {
		return nil
	}
	_, err := c.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_FinishNode{FinishNode: &logv1.FinishNode{
		Name: node.GetName(), ReplicaId: node.GetReplicaId(), Stage: node.GetStage(),
	}}})
	return err
}

// attempt runs one step, for no longer than memberTimeout.
func (c *Controller) attempt(ctx context.Context, s *replica.Replica, node *logv1.Node, step func(context.Context, *replica.Replica, *logv1.Node) error) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	return step(ctx, s, node)
}

// enter gives a node its replica in a shard, in place of the one that it replaces.
func (c *Controller) enter(ctx context.Context, s *replica.Replica, node *logv1.Node) error {
	if replaced := node.GetRemovedReplicaId(); replaced != 0 {
		if err := c.remove(ctx, s, node.GetName(), replaced); err != nil {
			return err
		}
	}
	members, err := s.Members(ctx)
	if err != nil || members.Has(node.GetReplicaId()) {
		return err
	}
	add, as := s.AddVoter, "as a voter"
	if node.GetJoinsAsLearner() {
		add, as = s.AddLearner, "as a learner"
	}
	err = add(ctx, members, node)
	return c.changed(err, s.Shard(), node.GetName(), "joined "+as)
}

// promote gives the replica of a node its vote in a shard.
func (c *Controller) promote(ctx context.Context, s *replica.Replica, node *logv1.Node) error {
	members, err := s.Members(ctx)
	if err != nil || members.Votes(node.GetReplicaId()) {
		return err
	}
	if err := c.caughtUp(ctx, s, node); err != nil {
		return err
	}
	err = s.AddVoter(ctx, members, node)
	return c.changed(err, s.Shard(), node.GetName(), "was promoted")
}

// leave takes the replicas of a node out of a shard.
func (c *Controller) leave(ctx context.Context, s *replica.Replica, node *logv1.Node) error {
	for _, id := range []uint64{node.GetRemovedReplicaId(), node.GetReplicaId()} {
		if err := c.remove(ctx, s, node.GetName(), id); err != nil {
			return err
		}
	}
	return nil
}

// remove takes a replica of a node out of a shard.
func (c *Controller) remove(ctx context.Context, s *replica.Replica, name string, id uint64) error {
	members, err := s.Members(ctx)
	if err != nil || !members.Has(id) {
		return err
	}
	if err := c.MayRemove(ctx, s, name, id, false); err != nil {
		return err
	}
	// A leader that removes itself stops before all others know that it did. If only one is
	// left, that one would wait for its vote forever.
	if info, _ := s.Leadership(); info.Leader == id {
		if err := c.leadership.Move(ctx, s.Shard(), c.catalog.Node(c.self)); err != nil {
			return err
		}
	}
	err = s.Remove(ctx, members, id)
	return c.changed(err, s.Shard(), name, "left")
}

// changed logs a change of a shard's members, and returns err.
func (c *Controller) changed(err error, shard uint64, name, what string) error {
	if err == nil {
		c.log.Info().Uint64("shard", shard).Str("peer", name).Msg("membership changed: the node " + what)
	}
	return err
}
