package reconciler

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// runLocal starts and deletes this node's replicas until ctx is done.
func (r *Reconciler) runLocal(ctx context.Context) {
	if err := r.Replicas.Adopt(); err != nil {
		r.Fatal(err)
		return
	}
	for ctx.Err() == nil {
		changed := r.Catalog.Changed()
		if obsolete, missing := r.differences(r.Catalog.Table()); len(obsolete)+len(missing) == 0 {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		// After a crash, this node's table may be older than its replicas.
		table, err := r.Catalog.LatestTable(ctx)
		if err != nil {
			r.Log.Debug().Err(err).Msg("cannot confirm a change of this node's replicas yet")
			pause.For(ctx, idlePause)
			continue
		}
		if err := r.applyLocal(ctx, table); err != nil && ctx.Err() == nil {
			r.Fatal(err)
			return
		}
		// Loading tells the new replicas whether they serve. It fails once this node has left the system
		// shard, and then the node exits as removed.
		for err := r.Catalog.Load(ctx); err != nil && ctx.Err() == nil; err = r.Catalog.Load(ctx) {
			r.Log.Debug().Err(err).Msg("cannot read the shard table; retrying")
			pause.For(ctx, idlePause)
		}
	}
}

// differences returns the replicas that a table does not give this node, and the rows of those that
// it does and that do not run.
func (r *Reconciler) differences(table *catalog.Table) (obsolete []*replica.Replica, missing []*logv1.Shard) {
	if !table.Stored() {
		return nil, nil
	}
	for _, running := range r.Replicas.All()[1:] {
		if r.own(table.Shard(running.Shard())).GetId() != running.ID() {
			obsolete = append(obsolete, running)
		}
	}
	for _, row := range table.Rows() {
		own := r.own(row)
		running, ok := r.Replicas.Replica(row.GetId())
		if own != nil && own.GetRole() != logv1.Replica_ROLE_LEAVING && (!ok || running.ID() != own.GetId()) {
			missing = append(missing, row)
		}
	}
	return obsolete, missing
}

// own returns the replica of a row that belongs to this data directory, or nil.
func (r *Reconciler) own(row *logv1.Shard) *logv1.Replica {
	if own := catalog.ReplicaOn(row, r.id.Name); own.GetGeneration() == r.id.Generation {
		return own
	}
	return nil
}

// applyLocal deletes and starts replicas by a table that was read linearizably.
func (r *Reconciler) applyLocal(ctx context.Context, table *catalog.Table) error {
	obsolete, missing := r.differences(table)
	for _, old := range obsolete {
		if err := r.Replicas.Delete(ctx, old); err != nil {
			return err
		}
		old.Log().Info().Uint64("replica", old.ID()).Msg("deleted this node's replica")
	}
	for _, row := range missing {
		record, err := r.record(row)
		if err == nil {
			err = r.Replicas.Start(ctx, record)
		}
		if err != nil {
			return err
		}
		r.Log.Info().Uint64("shard", record.Shard).Uint64("replica", record.ID).Msg("started a new replica")
	}
	return nil
}

// record returns how this node's new replica of a row starts.
func (r *Reconciler) record(row *logv1.Shard) (datadir.Replica, error) {
	own := r.own(row)
	record := datadir.Replica{Shard: row.GetId(), ID: own.GetId()}
	switch {
	case slices.ContainsFunc(row.GetFounders(), func(f *logv1.Replica) bool { return f.GetId() == own.GetId() }):
		record.Founders = make(map[uint64]string)
		for _, f := range row.GetFounders() {
			record.Founders[f.GetId()] = datadir.NodeHostID(r.id.ClusterID, f.GetNode(), f.GetGeneration())
		}
	case own.GetRole() == logv1.Replica_ROLE_JOINING:
		record.Learner = true
	case r.id.Join && own.GetId() == r.id.ReplicaID:
		// A restore gave it to a founder that has joined with an empty directory instead. It joins
		// with its vote, like the node's replica of the system shard.
	default: // it has voted, so it must not begin again (promise S2)
		return record, datadir.Lost(r.id.Name, fmt.Sprintf("this node has a voting replica of shard %d, but its data directory has no record of it", row.GetId()))
	}
	return record, nil
}
