package governor

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

var roleNames = map[planner.Role]string{planner.Joining: "joining", planner.Voting: "voting", planner.Leaving: "leaving"}

// Placement returns this node's view of the policy, the nodes and the data shards. It asks no other node.
func (g *Governor) Placement() api.Placement {
	table := g.Catalog.Table()
	view := g.view(table)
	risks := planner.Assess(view)
	out := api.Placement{Replicas: view.Replicas, RepairAfter: view.RepairAfter, Balance: view.Balance, Warnings: warnings(view, risks)}
	nodes, eligible := make(map[string]*api.PlacedNode), 0
	out.Nodes = make([]api.PlacedNode, len(view.Nodes))
	for i, node := range view.Nodes {
		out.Nodes[i] = api.PlacedNode{
			Name: node.Name, Zone: node.Zone, Reachable: node.Silent == 0, Draining: node.Draining,
			Irreplaceable: risks.Losses[node.Name].Lacking != "", ZoneCriticalShards: risks.Losses[node.Name].ZoneCritical,
		}
		if nodes[node.Name] = &out.Nodes[i]; node.Eligible {
			eligible++
		}
	}
	namespaces := make(map[uint64][]api.Namespace)
	for _, ns := range g.Catalog.Namespaces() {
		namespaces[ns.GetShardId()] = append(namespaces[ns.GetShardId()], api.Namespace{Name: ns.GetName(), ID: ns.GetId(), Shard: ns.GetShardId()})
	}
	blocked := planner.Plan(view).Blocked
	for _, shard := range slices.Backward(view.Shards[1:]) {
		row := table.Shard(shard.ID)
		placed := api.PlacedShard{
			ID: shard.ID, Creating: shard.Creating, Reserved: row.GetOwner() != 0, Namespaces: namespaces[shard.ID],
			Bytes: shard.Bytes, Leader: shard.Leader, Blocked: blocked[shard.ID],
		}
		_, placed.ZoneAtRisk = risks.Zones[shard.ID]
		voters := 0
		for _, r := range shard.Replicas {
			described := describe(r, row)
			if node := nodes[r.Node]; node != nil && !r.Lost {
				described.Reachable = node.Reachable && !r.Quarantined
				if node.Replicas++; r.Node == shard.Leader {
					node.Leaders++
				}
			}
			if described.Reachable && r.Role == planner.Voting {
				voters++
			}
			placed.Replicas = append(placed.Replicas, described)
		}
		placed.UnderReplicated = voters < min(cmp.Or(view.Replicas, eligible), eligible)
		out.Shards = append(out.Shards, placed)
	}
	return out
}

// describe returns a replica of a row.
func describe(r planner.Replica, row *logv1.Shard) api.PlacedReplica {
	out := api.PlacedReplica{Node: r.Node, Role: roleNames[r.Role]}
	for _, other := range row.GetReplicas() {
		switch {
		case other.GetId() == r.Replaces:
			out.Replaces = other.GetNode()
		case other.GetId() == r.ID && other.GetSinceMs() != 0:
			out.Reason, out.Since = other.GetReason(), time.UnixMilli(other.GetSinceMs())
		}
	}
	return out
}

// tolerated returns how many nodes may fail at once without any shard losing its quorum.
func tolerated(view planner.View) int {
	voters := len(view.Shards[0].Replicas)
	return (min(cmp.Or(view.Replicas, voters), voters) - 1) / 2
}
