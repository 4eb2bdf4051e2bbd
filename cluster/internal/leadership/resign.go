package leadership

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// resignTimeout is how long ResignAll tries.
const resignTimeout = 2 * yieldTimeout

// ResignAll transfers the shards that this node leads to other nodes, in parallel. Otherwise each
// shard would have no leader for an election timeout after this node stops.
func (t *Transfers) ResignAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	var resigning sync.WaitGroup
	for _, s := range t.replicas.All() {
		if !s.Leads() {
			continue
		}
		resigning.Go(func() {
			if err := t.Resign(ctx, s); err != nil {
				s.Log().Debug().Err(err).Msg("cannot transfer leadership before stopping")
			}
		})
	}
	resigning.Wait()
}

// Resign transfers a shard that this node leads to another node, trying the most advanced first.
func (t *Transfers) Resign(ctx context.Context, s *replica.Replica) error {
	for _, node := range t.successors(ctx, s) {
		err := t.Yield(ctx, s, node)
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
	return api.ErrNoLeader
}

// successors returns the other nodes that vote and respond, the most advanced in the shard first.
func (t *Transfers) successors(ctx context.Context, s *replica.Replica) []*logv1.Node {
	applied := make(map[string]uint64)
	var nodes []*logv1.Node
	for _, node := range t.catalog.Nodes() {
		if node.GetName() == t.catalog.Identity().Name || !votes(node) {
			continue
		}
		if index, err := t.peers.Applied(ctx, node.GetName(), s.Shard()); err == nil {
			applied[node.GetName()] = index
			nodes = append(nodes, node)
		}
	}
	slices.SortStableFunc(nodes, func(a, b *logv1.Node) int {
		return cmp.Compare(applied[b.GetName()], applied[a.GetName()])
	})
	return nodes
}
