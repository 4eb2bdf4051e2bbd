package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Table says where the replicas of each shard are. It does not change. Without placement, it is derived
// from the node table, and has every shard on every node.
type Table struct {
	*queryv1.GetPlacementResult
	// everywhere has a replica for each node, as the system shard does.
	everywhere []*logv1.Replica
	// owners has the names of the nodes by the IDs of their stored replicas.
	owners map[uint64]string
}

// Stored reports whether the rows are those of the system shard. Derived rows must not be proposed or acted on.
func (t *Table) Stored() bool { return t.GetPlacement() != nil }

// Shard returns the row of a data shard, nil if there is none.
func (t *Table) Shard(id uint64) *logv1.Shard {
	i, found := slices.BinarySearchFunc(t.Shards, id, func(s *logv1.Shard, id uint64) int { return cmp.Compare(s.GetId(), id) })
	if !found {
		return nil
	}
	return t.Shards[i]
}

// Row is Shard, but also has the system shard.
func (t *Table) Row(id uint64) *logv1.Shard {
	if id == api.SystemShard {
		return &logv1.Shard{Id: id, State: logv1.Shard_STATE_ACTIVE, Replicas: t.everywhere}
	}
	return t.Shard(id)
}

// Rows returns the rows of the data shards by ID.
func (t *Table) Rows() []*logv1.Shard { return t.Shards }

// Active returns the IDs of the system shard and of the active data shards.
func (t *Table) Active() []uint64 { return append([]uint64{api.SystemShard}, Active(t.Shards)...) }

// Deleted reports whether a data shard does not exist and never will.
func (t *Table) Deleted(id uint64) bool {
	return id > api.SystemShard && id <= t.GetLastShardId() && t.Shard(id) == nil
}

// ReplicaOn returns the replica of a shard that a node has, nil if it has none.
func ReplicaOn(shard *logv1.Shard, node string) *logv1.Replica {
	if i := slices.IndexFunc(shard.GetReplicas(), func(r *logv1.Replica) bool { return r.GetNode() == node }); i >= 0 {
		return shard.GetReplicas()[i]
	}
	return nil
}

// setTableLocked stores the shard table for the current nodes, and tells the local replicas whether they serve.
func (c *Catalog) setTableLocked(rows *queryv1.GetPlacementResult) {
	table := &Table{GetPlacementResult: rows, owners: make(map[uint64]string)}
	for _, name := range c.namesLocked() {
		node := c.mu.nodes[name]
		table.everywhere = append(table.everywhere, &logv1.Replica{Node: name, Id: node.GetReplicaId(), Generation: node.GetGeneration(), Role: roleOf(node)})
	}
	if !table.Stored() {
		table.GetPlacementResult = &queryv1.GetPlacementResult{}
		for _, id := range c.opts.Identity.Shards()[1:] {
			if !c.opts.Identity.Placed { // otherwise the stored rows have not arrived yet
				table.Shards = append(table.Shards, &logv1.Shard{Id: id, State: logv1.Shard_STATE_ACTIVE, Replicas: table.everywhere})
			}
		}
		c.table.Store(table)
		return
	}
	for _, shard := range rows.GetShards() {
		for _, r := range shard.GetReplicas() {
			table.owners[r.GetId()] = r.GetNode()
		}
	}
	c.table.Store(table)
	for _, r := range c.opts.Replicas.All()[1:] {
		own := ReplicaOn(table.Shard(r.Shard()), c.opts.Identity.Name)
		r.SetServing(own.GetId() == r.ID() && own.GetRole() == logv1.Replica_ROLE_VOTING)
	}
}

// roleOf returns the role of a node in the shards that every node has. A learner has none, and neither has
// a founder without a record.
func roleOf(node *logv1.Node) logv1.Replica_Role {
	switch {
	case node == nil || node.GetLearner():
		return logv1.Replica_ROLE_UNSPECIFIED
	case node.GetStage() == logv1.Node_STAGE_UNSPECIFIED:
		return logv1.Replica_ROLE_VOTING
	case node.GetStage() == logv1.Node_STAGE_REMOVING:
		return logv1.Replica_ROLE_LEAVING
	}
	return logv1.Replica_ROLE_JOINING
}

// Table returns the shard table as this node knows it.
func (c *Catalog) Table() *Table { return c.table.Load() }

// LatestTable is Table with everything that was acknowledged before the call.
func (c *Catalog) LatestTable(ctx context.Context) (*Table, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	if err := c.opts.Replicas.System().CatchUp(ctx); err != nil {
		return nil, err
	}
	if err := c.Refresh(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return c.Table(), nil
}

// Placed reports whether the cluster has placement. A node that has just joined knows that before it
// has the table.
func (c *Catalog) Placed() bool { return c.opts.Identity.Placed || c.Table().Stored() }

// Shards returns the IDs of the system shard and of the active data shards.
func (c *Catalog) Shards() []uint64 { return c.Table().Active() }

// Active returns the IDs of the active shards among some rows.
func Active(rows []*logv1.Shard) (shards []uint64) {
	for _, shard := range rows {
		if shard.GetState() == logv1.Shard_STATE_ACTIVE {
			shards = append(shards, shard.GetId())
		}
	}
	return shards
}

// Hosts reports whether a node has a replica of a shard, in any role.
func (c *Catalog) Hosts(node string, shard uint64) bool {
	return ReplicaOn(c.Table().Row(shard), node) != nil
}

// Voter returns a node with the ID that its replica has in a shard, nil unless that replica votes
// and stays.
func (c *Catalog) Voter(name string, shard uint64) *logv1.Node {
	node := c.Node(name)
	if node == nil || node.GetLearner() {
		return nil
	}
	r := ReplicaOn(c.Table().Row(shard), name)
	if r.GetRole() != logv1.Replica_ROLE_VOTING || r.GetGeneration() != node.GetGeneration() {
		return nil
	}
	return NodeOf(r)
}

// NodeOf returns the name, generation and ID of a replica in the form in which package replica takes them.
func NodeOf(r *logv1.Replica) *logv1.Node {
	return &logv1.Node{Name: r.GetNode(), Generation: r.GetGeneration(), ReplicaId: r.GetId()}
}
