package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/api"
)

// NodeHash is one replica's hash.
type NodeHash struct {
	Node string
	// Hash is empty when Err is set.
	Hash string
	// Err is why the node returned no hash.
	Err error
}

// Hash has every replica of a shard hash its state at the same log index. All hashes
// must be equal. A node that does not respond before ctx is done has an error instead of
// a hash. Voters that are joining or leaving are omitted. A replica that differs from the majority is quarantined.
func (c *Cluster) Hash(ctx context.Context, shard uint64) (index uint64, hashes []NodeHash, err error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	compared, err := c.repairer.Compare(ctx, shard, false)
	for _, h := range compared.Hashes {
		hashes = append(hashes, NodeHash(h))
	}
	return compared.Index, hashes, err
}
