package governor

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/cluster/internal/planner"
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
	statuses := make(map[string]*peerv1.StatusResponse)
	for _, record := range g.Catalog.Nodes() {
		var node planner.Node
		node, statuses[record.GetName()] = g.node(record)
		view.Nodes = append(view.Nodes, node)
	}
	// Leaders move in this order. The first data shard, which has the default namespace, is the last.
	for _, row := range slices.Backward(append(slices.Clone(table.Rows()), table.Row(api.SystemShard))) {
		view.Shards = append(view.Shards, g.shard(row, statuses))
	}
	return view
}

// node returns a node for the planner, and its last status.
func (g *Governor) node(record *logv1.Node) (planner.Node, *peerv1.StatusResponse) {
	removing := record.GetStage() == logv1.Node_STAGE_REMOVING
	node := planner.Node{
		Name: record.GetName(), Zone: record.GetZone(), Draining: record.GetDraining() || removing, Removing: removing, FreeBytes: -1,
		Eligible: record.GetStage() == logv1.Node_STAGE_UNSPECIFIED && record.GetIncarnation() != 0 && !record.GetLearner() && !record.GetDraining(),
	}
	if node.Name == g.self {
		node.Uptime, node.FreeBytes = time.Since(g.started), g.FreeBytes()
		return node, &peerv1.StatusResponse{Shards: g.Peers.Report()}
	}
	status, silent := g.Locator.Report(node.Name)
	node.Silent, node.Uptime = silent, time.Duration(status.GetUptimeMs())*time.Millisecond
	switch {
	case status.GetNoSpace() || status.GetMemoryPressure() != 0:
		node.FreeBytes = 0
	case status != nil && status.FreeBytes != nil:
		node.FreeBytes = status.GetFreeBytes()
	}
	return node, status
}

func (g *Governor) shard(row *logv1.Shard, statuses map[string]*peerv1.StatusResponse) planner.Shard {
	shard := planner.Shard{
		ID: row.GetId(), System: row.GetId() == api.SystemShard, Creating: row.GetState() == logv1.Shard_STATE_CREATING,
		Leader: g.Locator.Leader(row.GetId()).Node,
	}
	shard.Pinned = peers.ShardOf(statuses[shard.Leader], shard.ID).GetPinned()
	for _, r := range row.GetReplicas() {
		if r.GetRole() == logv1.Replica_ROLE_UNSPECIFIED {
			continue
		}
		shard.Replicas = append(shard.Replicas, planner.Replica{
			ID: r.GetId(), Node: r.GetNode(), Role: roles[r.GetRole()], Replaces: r.GetReplaces(),
			Lost: g.Catalog.Node(r.GetNode()).GetGeneration() != r.GetGeneration(),
		})
		shard.Bytes = max(shard.Bytes, peers.ShardOf(statuses[r.GetNode()], shard.ID).GetStateBytes())
	}
	return shard
}
