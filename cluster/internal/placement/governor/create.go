package governor

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// AddShards creates shared shards, and waits until they are active.
func (g *Governor) AddShards(ctx context.Context, count int) (ids []uint64, err error) {
	ctx, cancel := withCreationTimeout(ctx)
	defer cancel()
	for range count {
		row, err := g.add(ctx, &logv1.AddShard{})
		if err != nil {
			return ids, err
		}
		ids = append(ids, row.GetId())
	}
	for _, id := range ids {
		if err := g.awaitActive(ctx, id); err != nil {
			return ids, err
		}
	}
	return ids, nil
}

// CreateNamespace creates a namespace in a shard of its own, and waits until it can be used.
func (g *Governor) CreateNamespace(ctx context.Context, name string, quota *logv1.Quota) (*logv1.Namespace, error) {
	ctx, cancel := withCreationTimeout(ctx)
	defer cancel()
	row, err := g.add(ctx, &logv1.AddShard{Namespace: name, Quota: quota})
	if err == nil {
		err = g.awaitActive(ctx, row.GetId())
	}
	if err != nil {
		return nil, err
	}
	if ns := g.Catalog.NamespaceByID(row.GetOwner()); ns != nil {
		return ns, nil
	}
	return nil, api.Reject(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "namespace %q was deleted while it was being created", name)
}

func withCreationTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 2*creationTimeout)
}

// add creates the row of a new shard, with an ID and nodes of its choice.
func (g *Governor) add(ctx context.Context, cmd *logv1.AddShard) (*logv1.Shard, error) {
	for {
		table, err := g.latest(ctx)
		if err != nil {
			return nil, err
		}
		cmd.ShardId, cmd.Nodes = nextShard(table.GetLastShardId()), planner.Founders(g.view(table))
		if len(cmd.GetNodes()) == 0 {
			return nil, api.Reject(logv1.Reason_REASON_WRONG_STATE, "no node can take a new shard: see `conclave member list`")
		}
		result, err := g.commit(ctx, &logv1.Command{Body: &logv1.Command_AddShard{AddShard: cmd}})
		if rejected, ok := errors.AsType[*api.RefusedError](err); !ok || rejected.Refusal.GetReason() != logv1.Reason_REASON_VALUE_CHANGED {
			return result.GetAddShard().GetShard(), err
		}
		g.Log.Debug().Uint64("shard", cmd.GetShardId()).Msg("another call has taken the shard ID")
		pause.For(ctx, rand.N(10*time.Millisecond))
	}
}

// nextShard returns the ID of the data shard after another one. It is even like all others, and does
// not share the system shard's apply worker.
func nextShard(last uint64) uint64 {
	next := last + 2 - last%2
	if next%replica.ApplyWorkers == api.SystemShard {
		next += 2
	}
	return next
}

// awaitActive waits until a new shard is active. If ctx ends first, the creation continues.
func (g *Governor) awaitActive(ctx context.Context, shard uint64) error {
	for {
		changed := g.Catalog.Changed()
		switch g.Catalog.Table().Shard(shard).GetState() {
		case logv1.Shard_STATE_ACTIVE:
			return nil
		case logv1.Shard_STATE_UNSPECIFIED:
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "the new shard %d was deleted, because its nodes elected no leader: check `conclave member list`, and try again", shard)
		}
		select {
		case <-changed:
		case <-g.Stopping.Done():
			return api.ErrOutcomeUnknown
		case <-ctx.Done():
			return api.ErrOutcomeUnknown
		}
	}
}
