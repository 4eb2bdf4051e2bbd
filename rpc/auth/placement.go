package auth

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
)

// Placement returns this node's view of the replicas. Like Status, it has no caller: pass it through
// Viewer.Placement before a client sees its shards.
func (g *Guard) Placement() api.Placement { return g.cluster.Governor().Placement() }

// Placement removes the namespaces in which the viewer may do nothing, and the size of each shard
// that has a namespace whose size it may not see.
func (v Viewer) Placement(all api.Placement) api.Placement {
	all.Shards = slices.Clone(all.Shards)
	for i := range all.Shards {
		shard := &all.Shards[i]
		if slices.ContainsFunc(shard.Namespaces, func(ns api.Namespace) bool { return !v.user.seesSize(ns.ID) }) {
			shard.Bytes = 0
		}
		shard.Namespaces = slices.DeleteFunc(slices.Clone(shard.Namespaces), func(ns api.Namespace) bool { return !v.user.enters(ns.ID) })
	}
	return all
}

// SetPlacement enables placement or changes its policy.
func (g *Guard) SetPlacement(ctx context.Context, change api.PlacementChange) (effect api.PlacementEffect, err error) {
	err = g.administer(ctx, describePlacement(change), func(ctx context.Context) error {
		effect, err = g.cluster.Governor().SetPlacement(ctx, change)
		return err
	})
	return effect, err
}

func describePlacement(change api.PlacementChange) string {
	what := "set the placement"
	if change.Replicas != 0 {
		what += fmt.Sprint(", replicas ", change.Replicas)
	}
	if change.RepairAfter != 0 {
		what += fmt.Sprint(", repair after ", change.RepairAfter)
	}
	if change.Balance != nil {
		what += fmt.Sprint(", balance ", *change.Balance)
	}
	if change.DryRun {
		what += ", dry run"
	}
	return what
}

// DrainMember begins to move all data replicas off a node, or lets it have replicas again.
func (g *Guard) DrainMember(ctx context.Context, name string, undo bool) error {
	what := "drain member " + name
	if undo {
		what = "stop draining member " + name
	}
	return g.administer(ctx, what, func(ctx context.Context) error { return g.cluster.Governor().Drain(ctx, name, undo) })
}

// AddShards creates shared shards.
func (g *Guard) AddShards(ctx context.Context, count int) (ids []uint64, err error) {
	err = g.administer(ctx, fmt.Sprintf("add %d shards", count), func(ctx context.Context) error {
		ids, err = g.cluster.Governor().AddShards(ctx, count)
		return err
	})
	return ids, err
}

// MoveShard begins to move a replica to another node.
func (g *Guard) MoveShard(ctx context.Context, shard uint64, from, to string) error {
	return g.administer(ctx, fmt.Sprintf("move shard %d from %s to %s", shard, from, to), func(ctx context.Context) error {
		return g.cluster.Governor().Move(ctx, shard, from, to)
	})
}

// DropShard deletes a shard, and returns the namespaces that were deleted with it.
func (g *Guard) DropShard(ctx context.Context, shard uint64, opts api.DropOptions) (namespaces []string, err error) {
	what := fmt.Sprint("drop shard ", shard)
	if opts.Lost {
		what = fmt.Sprint("drop lost shard ", shard)
	}
	if opts.Quarantined {
		what += " with its quarantined replicas"
	}
	err = g.administer(ctx, what, func(ctx context.Context) error {
		namespaces, err = g.cluster.Governor().Drop(ctx, shard, opts)
		return err
	})
	return namespaces, err
}
