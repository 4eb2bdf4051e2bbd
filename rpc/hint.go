package rpc

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/rights"
)

// placedCluster is a Cluster that may lack replicas. The method is not in Cluster because that
// interface is released.
type placedCluster interface {
	HasReplica(shard uint64) bool
}

var _, _ placedCluster = (*cluster.Cluster)(nil), (*rights.Guard)(nil)

// readHint returns the client URLs of a shard's leader if this node has no replica of the shard.
func (s *core) readHint(shard uint64) []string {
	if placed, ok := s.cluster.(placedCluster); !ok || placed.HasReplica(shard) {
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
