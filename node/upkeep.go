package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// keepUp tells when the node is ready, and does what the settings have it do from time to
// time, until ctx is done.
func (n *Node) keepUp(ctx context.Context, s *config.Server) {
	n.sampler, n.keys = inspect.NewSampler(n.cluster, n.log), inspect.NewKeyCounter(n.cluster, n.log)
	n.series = inspect.NewSeries(n.cluster, n.sampler)
	n.serving.Go(func() { n.liveness.run(ctx, n.cluster.Condition, n.cluster.Works) })
	n.serving.Go(func() { n.buffers.grow(ctx, n.cluster.StateBytes) })
	n.serving.Go(func() { n.keys.Run(ctx) })
	n.serving.Go(func() { n.series.Run(ctx) })
	n.serving.Go(func() {
		select {
		case <-n.cluster.Ready():
		case <-ctx.Done():
			return
		}
		if !n.checkOpenPorts(ctx) {
			return
		}
		if s.InitialCorruptCheck {
			if err := n.checkOwnState(ctx); err != nil {
				n.fail(err)
				return
			}
		}
		if r := newRetention(s.Retention()); r.every > 0 {
			n.serving.Go(func() { n.compact(ctx, r, s.RetentionIsSet) })
		}
		if !n.rights.AwaitRequired(ctx) {
			return
		}
		n.serving.Go(func() { n.rights.KeepRequired(ctx) })
		close(n.ready)
		n.sampler.Run(ctx)
	})
}

// compact removes history that is older than the settings keep, in the namespaces whose shards this node
// leads. It begins at once, because the node may restart before the first interval is over. Unless the
// retention is set, it leaves out the namespaces from before there was a default.
func (n *Node) compact(ctx context.Context, keep retention, isSet bool) {
	var seen map[uint32]moment
	began, _ := n.cluster.TimeRange()
	started := time.Now()
	for running := true; running; running = pause.For(ctx, keep.every) {
		namespaces, err := n.cluster.ListNamespaces(ctx)
		if err != nil {
			continue // without a majority nobody compacts
		}
		led, earlier := n.led(), seen
		seen = make(map[uint32]moment)
		earliest, _ := n.cluster.TimeRange()
		if steady := began.Add(time.Since(started)); steady.Before(earliest) { // a jump of the clocks ages nothing
			earliest = steady
		}
		head := &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{BeforeMs: keep.cutoff(earliest).UnixMilli()}}
		for _, ns := range namespaces {
			if _, local := led[ns.GetShardId()]; !local || ns.GetState() != logv1.Namespace_STATE_ACTIVE || !isSet && !ns.GetDefaultRetention() {
				continue
			}
			answer, err := n.cluster.Query(ctx, ns.GetShardId(), api.ReadOptions{Serializable: true}, &queryv1.Query{NamespaceId: ns.GetId(), Body: head})
			if err != nil {
				continue
			}
			now := moment{answer.GetRevision(), time.Now()} // after the query, or a stall would age the revision
			to, next := keep.due(answer.GetGetHead().GetRevisionBefore(), earlier[ns.GetId()], now)
			seen[ns.GetId()] = next
			if to <= answer.GetGetHead().GetCompactedRevision() || !led[ns.GetShardId()] {
				continue
			}
			cmd := &logv1.Command{NamespaceId: ns.GetId(), Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: to}}}
			result, err := n.cluster.Propose(ctx, ns.GetShardId(), entry.Internal(cmd, n.cluster.Floor(ns.GetShardId())))
			if r := result.GetRefusal(); r != nil && r.GetReason() != logv1.Reason_REASON_COMPACTED { // a client may have compacted further
				err = &api.RefusedError{Refusal: r}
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

// checkOwnState compares this node's replicas with the others, which quarantines those that differ from a
// majority. It returns an error if they differ and there is none.
func (n *Node) checkOwnState(ctx context.Context) error {
	for shard := range n.led() {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		_, hashes, err := n.cluster.Hash(ctx, shard)
		cancel()
		if err != nil {
			n.log.Warn().Err(err).Uint64("shard", shard).Msg("cannot compare this node's state with the others'")
			continue
		}
		status := n.cluster.Status()
		own := slices.IndexFunc(hashes, func(h cluster.NodeHash) bool { return h.Node == status.Name && h.Err == nil })
		if own < 0 || slices.ContainsFunc(hashes, func(h cluster.NodeHash) bool { return h.Node != status.Name && h.Hash == hashes[own].Hash }) {
			continue
		}
		for _, d := range status.Damage {
			if d.Node == "" && d.Shard == shard {
				return errors.New(d.Problem)
			}
		}
	}
	return nil
}

// quarantined reports whether a replica of this node is quarantined.
func (n *Node) quarantined() bool { return n.cluster.RepairStats().Quarantined > 0 }
