package system

import (
	"encoding/binary"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The number of namespaces in each shard is a derived table, so that creating one scans no others.

const (
	// maxNamespaces limits the table that every node keeps in memory.
	maxNamespaces = 50_000
	// allShards stands for a shard's ID in the count of the whole cluster.
	allShards = 0
)

func namespaceCountKey(r core.Reader, shard uint64) []byte {
	return keys.U64(keys.Prefix(r.Namespace(), keys.NamespaceCount), shard)
}

// namespaceCount returns the number of namespaces in a shard, in any state.
func namespaceCount(r core.Reader, shard uint64) int64 {
	count, _ := binary.Varint(r.Get(namespaceCountKey(r, shard)))
	return count
}

// countNamespace adds to the counts of a shard and of the cluster.
func countNamespace(tx core.Tx, shard uint64, change int64) {
	for _, id := range slices.Compact([]uint64{allShards, shard}) {
		if count := namespaceCount(tx, id) + change; count > 0 {
			tx.Set(namespaceCountKey(tx, id), binary.AppendVarint(nil, count))
		} else {
			tx.Delete(namespaceCountKey(tx, id))
		}
	}
}

// RebuildNamespaceCounts fills the table if it is empty.
func RebuildNamespaceCounts(tx core.Tx) {
	if namespaceCount(tx, allShards) > 0 {
		return
	}
	var shards []uint64
	scanNamespaces(tx, func(_ string, rec *storagev1.PlacementRecord) { shards = append(shards, rec.GetShardId()) })
	for _, shard := range shards {
		countNamespace(tx, shard, 1)
	}
}
