package leadership

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/api/condition"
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

// Resign transfers a shard that this node leads to another node.
func (t *Transfers) Resign(ctx context.Context, s *replica.Replica) error {
	for _, node := range t.successors(ctx, s) {
		err := t.Yield(ctx, s, node)
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
	return api.ErrNoLeader
}

// successors returns the other nodes that vote in a shard and respond. Those that lead the fewest
// shards come first, unless they are far behind or unwell.
func (t *Transfers) successors(ctx context.Context, s *replica.Replica) []*logv1.Node {
	lag, leads := make(map[string]uint64), make(map[string]int)
	var nodes []*logv1.Node
	for _, member := range t.catalog.Nodes() {
		name, node := member.GetName(), t.catalog.Voter(member.GetName(), s.Shard())
		if name == t.catalog.Identity().Name || node == nil {
			continue
		}
		own := s.State().Applied()
		shards, err := t.peers.Shards(ctx, name)
		if err != nil {
			continue
		}
		for _, theirs := range shards {
			if theirs.IsLeader {
				leads[name]++
			}
			if theirs.Shard == s.Shard() {
				lag[name], nodes = (own-min(own, theirs.Applied))/smallLag, append(nodes, node)
			}
		}
		if api.ConditionOf(t.peers.Reports().Of(name).Status) != condition.Well {
			lag[name] = math.MaxUint64
		}
	}
	if len(nodes) > 0 { // shards that resign together must not all choose the same node
		turn := int(s.Shard()/2) % len(nodes)
		nodes = slices.Concat(nodes[turn:], nodes[:turn])
	}
	slices.SortStableFunc(nodes, func(a, b *logv1.Node) int {
		return cmp.Or(cmp.Compare(lag[a.GetName()], lag[b.GetName()]), cmp.Compare(leads[a.GetName()]/manyLeaders, leads[b.GetName()]/manyLeaders))
	})
	return nodes
}

// Nodes count as equal if their lags differ by less than about smallLag entries, and the numbers of
// their leaders by less than about manyLeaders.
const (
	smallLag    = 8
	manyLeaders = 4
)
