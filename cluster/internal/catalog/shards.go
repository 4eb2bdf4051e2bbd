package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Table is the placement policy with the shard table. It does not change.
type Table struct {
	*queryv1.GetPlacementResult
	// owners has the names of the nodes by replica ID.
	owners map[uint64]string
}

// Shard returns the row of a shard, nil if there is none. The table may be nil.
func (t *Table) Shard(id uint64) *logv1.Shard {
	if t == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(t.Shards, id, func(s *logv1.Shard, id uint64) int { return cmp.Compare(s.GetId(), id) })
	if !found {
		return nil
	}
	return t.Shards[i]
}

// Rows returns the rows by shard ID. The table may be nil.
func (t *Table) Rows() []*logv1.Shard {
	if t == nil {
		return nil
	}
	return t.Shards
}

// Deleted reports whether a data shard does not exist and never will. The table may be nil.
func (t *Table) Deleted(id uint64) bool {
	return t != nil && id > api.SystemShard && id <= t.GetLastShardId() && t.Shard(id) == nil
}

// ReplicaOn returns the replica of a shard that a node has, nil if it has none.
func ReplicaOn(shard *logv1.Shard, node string) *logv1.Replica {
	if i := slices.IndexFunc(shard.GetReplicas(), func(r *logv1.Replica) bool { return r.GetNode() == node }); i >= 0 {
		return shard.GetReplicas()[i]
	}
	return nil
}

// setTable stores the shard table, and tells the local replicas whether they serve.
func (c *Catalog) setTable(rows *queryv1.GetPlacementResult) {
	if rows.GetPlacement() == nil {
		return
	}
	table := &Table{GetPlacementResult: rows, owners: make(map[uint64]string)}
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

// Table returns the shard table as this node knows it, nil if it knows none.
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
func (c *Catalog) Placed() bool { return c.opts.Identity.Placed || c.Table() != nil }

// Shards returns the IDs of the system shard and of the active data shards.
func (c *Catalog) Shards() []uint64 {
	table := c.Table()
	if table == nil {
		return c.opts.Identity.Shards()
	}
	return append([]uint64{api.SystemShard}, Active(table.Shards)...)
}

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
	return shard == api.SystemShard || !c.Placed() || ReplicaOn(c.Table().Shard(shard), node) != nil
}

// Voter returns a node with the ID that its replica has in a shard, nil unless that replica votes
// and stays.
func (c *Catalog) Voter(name string, shard uint64) *logv1.Node {
	node := c.Node(name)
	if node == nil || node.GetLearner() {
		return nil
	}
	if shard == api.SystemShard || !c.Placed() {
		if node.GetStage() != logv1.Node_STAGE_UNSPECIFIED {
			return nil
		}
		return node
	}
	r := ReplicaOn(c.Table().Shard(shard), name)
	if r.GetRole() != logv1.Replica_ROLE_VOTING || r.GetGeneration() != node.GetGeneration() {
		return nil
	}
	return NodeOf(r)
}

// NodeOf returns the name, generation and ID of a replica in the form in which package replica takes them.
func NodeOf(r *logv1.Replica) *logv1.Node {
	return &logv1.Node{Name: r.GetNode(), Generation: r.GetGeneration(), ReplicaId: r.GetId()}
}
