package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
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
// a hash. Voters that are joining or leaving are omitted.
func (c *Cluster) Hash(ctx context.Context, shard uint64) (index uint64, hashes []NodeHash, err error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	result, err := c.router.Propose(ctx, shard, &logv1.Command{
		Body: &logv1.Command_ComputeHash{ComputeHash: &logv1.ComputeHash{}},
	})
	if err != nil {
		return 0, nil, err
	}
	if result.GetRefusal() != nil {
		return 0, nil, &RefusedError{Refusal: result.GetRefusal()}
	}
	index = result.GetComputeHash().GetIndex()
	nodes := slices.DeleteFunc(c.catalog.Nodes(), func(n *logv1.Node) bool {
		return c.catalog.Voter(n.GetName(), shard) == nil && !(n.GetLearner() && c.catalog.Hosts(n.GetName(), shard))
	})
	hashes = make([]NodeHash, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() {
			hash, err := c.hashOf(ctx, node.GetName(), shard, index)
			hashes[i] = NodeHash{Node: node.GetName(), Hash: hash, Err: err}
		})
	}
	asking.Wait()
	return index, hashes, nil
}

// hashOf returns the hash of a member's replica. The member may be this node.
func (c *Cluster) hashOf(ctx context.Context, node string, shard, index uint64) (string, error) {
	if node == c.id.Name {
		if r, ok := c.replicas.Replica(shard); ok {
			return r.Hash(ctx, index)
		}
	} else if p := c.peers.Get(node); p != nil {
		return p.Hash(ctx, shard, index)
	}
	return "", ErrUnavailable
}
