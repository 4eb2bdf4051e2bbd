package rpc

import (
	"context"
)

// readHint returns the client URLs of a shard's leader if this node has no replica of the shard.
func (s *core) readHint(shard uint64) []string {
	if s.cluster.HasReplica(shard) {
		return nil
	}
	return s.cluster.LeaderURLs(shard)
}

// watchHint is readHint for the shard of a namespace.
func (s *core) watchHint(ctx context.Context, namespace string) []string {
	where, err := s.cluster.Namespace(ctx, namespace)
	if err != nil {
		return nil
	}
	return s.readHint(where.Shard)
}
