package governor

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	"github.com/conclavehq/conclave/internal/api/condition"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

var roles = map[logv1.Replica_Role]planner.Role{
	logv1.Replica_ROLE_JOINING: planner.Joining, logv1.Replica_ROLE_VOTING: planner.Voting, logv1.Replica_ROLE_LEAVING: planner.Leaving,
}

// view returns the cluster as this node sees it.
func (g *Governor) view(table *catalog.Table) planner.View {
	policy := table.GetPlacement()
	view := planner.View{
		Replicas: int(policy.GetReplicas()), Balance: !policy.GetNoBalance(), RepairAfter: time.Duration(policy.GetRepairAfterMs()) * time.Millisecond,
	}
	nodes := make(map[string]reporter)
	records := g.Catalog.Nodes()
	view.Nodes = make([]planner.Node, len(records))
	for i, record := range records {
		r := reporter{Node: &view.Nodes[i]}
		*r.Node, r.status = g.node(record)
		_, silent := g.Locator.Report(r.Name)
		r.responds = silent == 0 || r.Name == g.self
		nodes[record.GetName()] = r
	}
	// Leaders move in this order. The first data shard, which has the default namespace, is the last.
	for _, row := range slices.Backward(append(slices.Clone(table.Rows()), table.Row(api.SystemShard))) {
		shard := g.shard(row, nodes)
		view.Shards = append(view.Shards, shard)
		for _, r := range shard.Replicas { // a replica that is incomplete, or was until a moment ago, counts in full
			if n, ok := nodes[r.Node]; ok && !r.Lost && r.Role != planner.Leaving {
				has := peers.ShardOf(n.status, shard.ID)
				n.Reserve(max(0, shard.Bytes-has.GetStateBytes()), max(0, shard.MemoryBytes-has.GetMemoryBytes()))
			}
		}
	}
	return view
}

// reporter is a node of a view, with its last status.
type reporter struct {
	*planner.Node
	status *peerv1.StatusResponse
	// responds is set if that is current, even if the node is aside.
	responds bool
}

// node returns a node for the planner, and its last status.
func (g *Governor) node(record *logv1.Node) (planner.Node, *peerv1.StatusResponse) {
	removing := record.GetStage() == logv1.Node_STAGE_REMOVING
	node := planner.Node{
		Name: record.GetName(), Zone: record.GetZone(), Draining: record.GetDraining() || removing, Removing: removing, FreeBytes: -1,
		Eligible: record.GetStage() == logv1.Node_STAGE_UNSPECIFIED && record.GetIncarnation() != 0 && !record.GetLearner() && !record.GetDraining(),
	}
	status, silent := g.Locator.Report(node.Name)
	if node.Name == g.self {
		status, silent = g.Status(), 0
	}
	if status != nil && !api.Active(status) {
		silent = max(silent, time.Millisecond, time.Duration(status.GetFitness().GetAsideMs())*time.Millisecond)
	}
	node.Silent, node.Uptime = silent, time.Duration(status.GetUptimeMs())*time.Millisecond
	node.AtLimit, node.Unwell = peers.OverLimit(status), peers.Condition(status) != condition.Well
	node.State.Limit, node.Memory.Limit = status.GetQuotaBytes(), status.GetMemoryLimitBytes()
	node.State.Used, node.Memory.Used = peers.Totals(status)
	if status != nil && status.FreeBytes != nil {
		node.FreeBytes = max(0, status.GetFreeBytes()-status.GetMinFreeBytes())
	}
	return node, status
}

func (g *Governor) shard(row *logv1.Shard, nodes map[string]reporter) planner.Shard {
	shard := planner.Shard{
		ID: row.GetId(), System: row.GetId() == api.SystemShard, Creating: row.GetState() == logv1.Shard_STATE_CREATING,
		Leader: g.Locator.Leader(row.GetId()).Node,
	}
	shard.Pinned = peers.ShardOf(nodes[shard.Leader].status, shard.ID).GetPinned()
	for _, r := range row.GetReplicas() {
		if r.GetRole() == logv1.Replica_ROLE_UNSPECIFIED {
			continue
		}
		shard.Replicas = append(shard.Replicas, planner.Replica{
			ID: r.GetId(), Node: r.GetNode(), Role: roles[r.GetRole()], Replaces: r.GetReplaces(),
			Lost:        g.Catalog.Node(r.GetNode()).GetGeneration() != r.GetGeneration(),
			Quarantined: peers.Quarantined(nodes[r.GetNode()].status, shard.ID),
			Needed:      nodes[r.GetNode()].responds && api.NeededIn(nodes[r.GetNode()].status, shard.ID),
		})
		// The last size on a dead node would block a repair even after the shard has shrunk.
		if n, ok := nodes[r.GetNode()]; ok && (n.Silent == 0 || shard.Leader == "") {
			has := peers.ShardOf(n.status, shard.ID)
			shard.Bytes, shard.MemoryBytes = max(shard.Bytes, has.GetStateBytes()), max(shard.MemoryBytes, has.GetMemoryBytes())
		}
	}
	return shard
}
