package system

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// recoverNodes makes the given nodes the members. The others stay on record as removed.
func recoverNodes(tx core.Tx, nodes []*logv1.Node) {
	former := make(map[string]*storagev1.NodeRecord)
	var names []string
	scanNodes(tx, func(name string, rec *storagev1.NodeRecord) bool {
		former[name], names = rec, append(names, name)
		return true
	})
	for _, name := range names {
		saveNode(tx, name, gone(former[name]))
	}
	numbers := loadNumbers(tx)
	for _, node := range nodes {
		saveNode(tx, node.GetName(), &storagev1.NodeRecord{
			Incarnation: node.GetIncarnation(), Generation: node.GetGeneration(), ReplicaId: node.GetReplicaId(),
			PeerUrl: node.GetPeerUrl(), Format: node.GetFormat(),
			ReplacedIncarnations: outgoing(former[node.GetName()]),
		})
		numbers.LastReplicaId = max(numbers.LastReplicaId, node.GetReplicaId())
	}
	numbers.LastReplicaId += core.SkippedIDs
	numbers.LastNamespaceId = max(numbers.LastNamespaceId, defaultNamespaceID) + core.SkippedIDs
	saveNumbers(tx, numbers)
}

// recoverShards assigns the shards of a new cluster to its nodes in turn, with the nodes' replica
// IDs. Shards that were still being created are deleted, because a backup does not have them.
func recoverShards(tx core.Tx, nodes []*logv1.Node) {
	numbers := loadNumbers(tx)
	if numbers.GetPlacement() == nil {
		return
	}
	numbers.LastShardId += core.SkippedIDs
	saveNumbers(tx, numbers)
	count, next := min(int(numbers.GetPlacement().GetReplicas()), len(nodes)), 0
	for _, shard := range loadShards(tx) {
		if shard.GetState() != logv1.Shard_STATE_ACTIVE {
			dropShard(tx, shard.GetId())
			continue
		}
		shard.Founders, shard.Replicas = nil, nil
		for range count {
			node := nodes[next%len(nodes)]
			shard.Replicas = append(shard.Replicas, &logv1.Replica{
				Id: node.GetReplicaId(), Node: node.GetName(), Generation: node.GetGeneration(), Role: voting,
			})
			next++
		}
		saveShard(tx, shard)
	}
}
