package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/inspect"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// keepUp tells when the node is ready, and does what the settings have it do from time to
// time, until ctx is done.
func (n *Node) keepUp(ctx context.Context, s *config.Server) {
	if r := newRetention(s.Retention()); r.every > 0 {
		n.serving.Go(func() { n.compact(ctx, r) })
	}
	n.sampler, n.keys = inspect.NewSampler(n.cluster, n.log), inspect.NewKeyCounter(n.cluster, n.log)
	n.series = inspect.NewSeries(n.cluster, n.sampler)
	n.serving.Go(func() { n.keys.Run(ctx) })
	n.serving.Go(func() { n.series.Run(ctx) })
	every := s.CorruptCheckTime
	if s.CompactHashCheck && (every == 0 || s.CompactHashCheckTime < every) {
		every = s.CompactHashCheckTime
	}
	if every > 0 {
		n.serving.Go(func() {
			for pause.For(ctx, every) {
				n.compareStates(ctx)
			}
		})
	}
	n.serving.Go(func() {
		select {
		case <-n.cluster.Ready():
		case <-ctx.Done():
			return
		}
		if s.InitialCorruptCheck {
			if err := n.checkOwnState(ctx); err != nil {
				n.fail(err)
				return
			}
		}
		close(n.ready)
		n.sampler.Run(ctx)
	})
}

// compact removes history that is older than the settings keep, in the namespaces whose
// shards this node leads.
func (n *Node) compact(ctx context.Context, keep retention) {
	for pause.For(ctx, keep.every) {
		namespaces, err := n.cluster.ListNamespaces(ctx)
		if err != nil {
			continue // without a majority nobody compacts
		}
		led := n.led()
		for _, ns := range namespaces {
			if _, local := led[ns.GetShardId()]; !local {
				keep.forget(ns.GetId())
				continue
			}
			answer, err := n.cluster.Query(ctx, ns.GetShardId(), cluster.ReadOptions{Serializable: true},
				&queryv1.Query{NamespaceId: ns.GetId(), Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
			if err != nil || ns.GetState() != logv1.Namespace_STATE_ACTIVE {
				continue
			}
			to := keep.due(ns.GetId(), answer.GetRevision(), time.Now()) // after the query, or a stall would age the revision
			if to == 0 || !led[ns.GetShardId()] {
				continue
			}
			cmd := &logv1.Command{NamespaceId: ns.GetId(), Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: to}}}
			result, err := n.cluster.Propose(ctx, ns.GetShardId(), entry.Internal(cmd, n.cluster.Floor(ns.GetShardId())))
			if r := result.GetRefusal(); r != nil && r.GetReason() != logv1.Reason_REASON_COMPACTED { // a client may have compacted further
				err = &cluster.RefusedError{Refusal: r}
			}
			if err != nil && ctx.Err() == nil {
				n.log.Warn().Err(err).Str("namespace", ns.GetName()).Msg("cannot compact the history; retrying later")
			}
		}
	}
}

// led returns the shards of which this node has a replica, and whether it leads each.
func (n *Node) led() map[uint64]bool {
	led := map[uint64]bool{}
	for _, s := range n.cluster.Status().Shards {
		if !s.Remote {
			led[s.Shard] = s.IsLeader
		}
	}
	return led
}

// compareStates compares the replicas of the shards that this node leads.
func (n *Node) compareStates(ctx context.Context) {
	for shard, leads := range n.led() {
		if !leads {
			continue
		}
		index, hashes, err := n.cluster.Hash(ctx, shard)
		if err != nil {
			if ctx.Err() == nil {
				n.log.Warn().Err(err).Uint64("shard", shard).Msg("cannot compare the replicas; retrying later")
			}
			continue
		}
		if odd := minority(hashes); len(odd) > 0 {
			n.corrupt.Add(1)
			// If all nodes differ, there is no telling which state is damaged.
			if slices.Contains(odd, n.cluster.Status().Name) && 2*len(odd) < len(hashes) {
				n.damaged.Store(true)
			}
			n.log.Error().Uint64("shard", shard).Uint64("index", index).Strs("nodes", odd).
				Msg("replicas differ: the state of these nodes is damaged; replace them with conclave member replace")
		}
	}
}

// checkOwnState returns an error if this node's state differs from that of most nodes.
// Nodes that do not answer do not count.
func (n *Node) checkOwnState(ctx context.Context) error {
	status := n.cluster.Status()
	for _, s := range status.Shards {
		if s.Remote {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		index, hashes, err := n.cluster.Hash(ctx, s.Shard)
		cancel()
		if err != nil {
			n.log.Warn().Err(err).Uint64("shard", s.Shard).Msg("cannot compare this node's state with the others'")
			continue
		}
		for _, odd := range minority(hashes) {
			if odd == status.Name {
				return fmt.Errorf("the state of shard %d at entry %d differs from that of most nodes: replace this node with `conclave member replace %s`", s.Shard, index, odd)
			}
		}
	}
	return nil
}

// minority returns the nodes whose hash is not that of the largest group, all if there are
// two groups of one size.
func minority(hashes []cluster.NodeHash) (odd []string) {
	groups := map[string]int{}
	for _, h := range hashes {
		if h.Err == nil {
			groups[h.Hash]++
		}
	}
	most, largest := 0, ""
	for hash, nodes := range groups {
		switch {
		case nodes > most:
			most, largest = nodes, hash
		case nodes == most:
			largest = ""
		}
	}
	for _, h := range hashes {
		if h.Err == nil && h.Hash != largest {
			odd = append(odd, h.Node)
		}
	}
	return odd
}
