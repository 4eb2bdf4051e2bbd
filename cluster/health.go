package cluster

import (
	"context"
	"fmt"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// ReadShards reads from this node's replica of every shard, and returns the first error.
func (c *Cluster) ReadShards(ctx context.Context, read ReadOptions) error {
	for _, id := range c.id.shards() {
		if _, err := c.Query(ctx, id, read, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}}); err != nil {
			return fmt.Errorf("shard %d: %w", id, err)
		}
	}
	return nil
}

// IsLearner reports whether the node itself is a learner.
func (s Status) IsLearner() bool {
	for _, node := range s.Members {
		if node.GetName() == s.Name {
			return node.GetLearner()
		}
	}
	return false
}
