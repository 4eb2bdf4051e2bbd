package governor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	"github.com/conclavehq/conclave/internal/text/names"
)

// warnings returns what keeps a cluster from surviving the failures that its operator probably expects it to.
func warnings(view planner.View, risks planner.Risks) (found []string) {
	if voters := len(view.Shards[0].Replicas); voters < view.Replicas {
		found = append(found, fmt.Sprintf("the policy asks for %d replicas, but the number of voting nodes is %d; each node has one replica of each shard until more are added",
			view.Replicas, voters))
	}
	found = append(found, nodeZones(view)...)

	shards, nodes := make(map[string][]string), make(map[string][]string)
	for _, shard := range slices.Backward(view.Shards[1:]) {
		if zone := risks.Zones[shard.ID]; zone != "" { // nodes without a zone have their own warning
			shards[zone] = append(shards[zone], fmt.Sprint(shard.ID))
		}
	}
	for _, zone := range slices.Sorted(maps.Keys(shards)) {
		found = append(found, fmt.Sprintf("if zone %q fails, these shards lose their quorum: %s; they need nodes with room in three zones", zone, names.List(shards[zone])))
	}
	for _, node := range view.Nodes {
		if lacking := risks.Losses[node.Name].Lacking; lacking != "" {
			nodes[lacking] = append(nodes[lacking], node.Name)
		}
	}
	for _, lacking := range slices.Sorted(maps.Keys(nodes)) {
		found = append(found, fmt.Sprintf("the remaining nodes have too little %s to absorb the loss of any of these nodes: %s; raise the limit, or add a node",
			lacking, names.List(nodes[lacking])))
	}
	return found
}

// nodeZones returns the warnings about the zones of the voting nodes.
func nodeZones(view planner.View) (found []string) {
	zones, voters := make(map[string]int), view.Shards[0].Replicas
	for _, node := range view.Nodes {
		if slices.ContainsFunc(voters, func(r planner.Replica) bool { return r.Node == node.Name }) {
			zones[node.Zone]++
		}
	}
	if view.Replicas == 0 && len(zones) == 1 {
		return nil
	}
	if zones[""] > 0 && len(zones) > 1 {
		found = append(found, "some nodes have no --zone, so they count as one zone")
	}
	sorted := slices.Sorted(maps.Keys(zones))
	for i, zone := range sorted {
		if zone != "" && 2*zones[zone] >= len(voters) {
			found = append(found, fmt.Sprintf("zone %q has %d of %d nodes, so the system shard loses its quorum if that zone fails", zone, zones[zone], len(voters)))
		}
		if j := slices.IndexFunc(sorted[:i], func(other string) bool { return strings.EqualFold(other, zone) }); j >= 0 {
			found = append(found, fmt.Sprintf("zones %q and %q differ only in case, but count as two: correct --zone if they are one", sorted[j], zone))
		}
	}
	return found
}
