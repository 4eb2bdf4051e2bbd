package governor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// defaultRepairAfter is longer than a restart or a reschedule of a node usually takes.
const defaultRepairAfter = 5 * time.Minute

// SetPlacement enables placement or changes its policy.
func (g *Governor) SetPlacement(ctx context.Context, change api.PlacementChange) (effect api.PlacementEffect, err error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	table, err := g.Catalog.LatestTable(ctx)
	if err != nil {
		return effect, err
	}
	policy := &logv1.Placement{RepairAfterMs: defaultRepairAfter.Milliseconds()}
	nodes := g.Catalog.Nodes()
	switch unstarted, learner := g.Catalog.Unstarted(), slices.IndexFunc(nodes, (*logv1.Node).GetLearner); {
	case table.Stored():
		policy = table.GetPlacement().CloneVT()
	case change.Replicas <= 0:
		return effect, api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "placement is not enabled yet, so the number of replicas is required: set --replicas")
	case len(unstarted) > 0:
		return effect, api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"node %q has never started; start it first, or run `conclave member remove %[1]s`", unstarted[0].GetName())
	case learner >= 0:
		return effect, api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"placement would delete the data of the learner %q, and cannot be combined with a standby; promote or remove that node first", nodes[learner].GetName())
	}
	policy.Replicas = cmp.Or(uint32(max(0, change.Replicas)), policy.GetReplicas())
	policy.RepairAfterMs = cmp.Or(change.RepairAfter.Milliseconds(), policy.GetRepairAfterMs())
	if change.Balance != nil {
		policy.NoBalance = !*change.Balance
	}
	view := g.view(table)
	effect.ToleratedBefore = tolerated(view)
	view.Replicas = int(policy.GetReplicas())
	effect.ToleratedAfter, effect.Warnings = tolerated(view), warnings(view, planner.Assess(view))

	if change.DryRun {
		return effect, nil
	}
	_, err = g.commit(ctx, &logv1.Command{Body: &logv1.Command_SetPlacement{SetPlacement: &logv1.SetPlacement{Placement: policy, ShardIds: g.Catalog.Shards()[1:]}}})
	return effect, err
}

// Drain marks a node as draining, or removes the mark.
func (g *Governor) Drain(ctx context.Context, name string, undo bool) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	_, err := g.commit(ctx, &logv1.Command{Body: &logv1.Command_DrainNode{DrainNode: &logv1.DrainNode{Name: name, Undo: undo}}})
	return err
}

// latest returns the current shard table, and rejects a cluster without one.
func (g *Governor) latest(ctx context.Context) (*catalog.Table, error) {
	table, err := g.Catalog.LatestTable(ctx)
	if err == nil && !table.Stored() {
		err = api.Reject(logv1.Reason_REASON_WRONG_STATE, "every node has every shard: first run `conclave placement set --replicas 3`")
	}
	return table, err
}

// latestRow returns the current table and a row in it.
func (g *Governor) latestRow(ctx context.Context, shard uint64) (*catalog.Table, *logv1.Shard, error) {
	table, err := g.latest(ctx)
	if err != nil {
		return nil, nil, err
	}
	if table.Shard(shard) == nil {
		err = api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "there is no data shard %d; see `conclave shard list`", shard)
	}
	return table, table.Shard(shard), err
}

// Move begins to move a replica from one node to another.
func (g *Governor) Move(ctx context.Context, shard uint64, from, to string) error {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	table, row, err := g.latestRow(ctx, shard)
	if err != nil {
		return err
	}
	source := catalog.ReplicaOn(row, from)
	switch {
	case !table.GetPlacement().GetNoBalance():
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "balancing could undo the move: first run `conclave placement set --balance=false`")
	case source.GetRole() != logv1.Replica_ROLE_VOTING:
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q has no voting replica of shard %d; see `conclave shard list`", from, shard)
	}
	view := g.view(table)
	moved := &view.Shards[slices.IndexFunc(view.Shards, func(s planner.Shard) bool { return s.ID == shard })]
	for _, node := range view.Nodes {
		if lacking := node.Lacks(moved); node.Name == to && lacking != "" && catalog.ReplicaOn(row, to) == nil {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q has too little %s for shard %d: choose another node, or raise the limit", to, lacking, shard)
		}
	}
	_, err = g.edit(ctx, row, &logv1.ChangeShard{Change: logv1.ChangeShard_CHANGE_ADD, ReplicaId: source.GetId(), Node: to, Reason: "moved by an operator"})
	return err
}

// Drop deletes a shard, and returns the names of the deleted namespaces.
func (g *Governor) Drop(ctx context.Context, shard uint64, opts api.DropOptions) ([]string, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	_, row, err := g.latestRow(ctx, shard)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(g.Catalog.Namespaces(), func(ns *logv1.Namespace) bool { return ns.GetShardId() == shard }) {
		if !opts.Lost {
			return nil, api.Reject(logv1.Reason_REASON_WRONG_STATE,
				"shard %d has namespaces: delete them first or, if the shard has lost its quorum permanently, save them and add --lost", shard)
		}
		if err := g.checkLost(ctx, row, opts); err != nil {
			return nil, err
		}
	}
	result, err := g.edit(ctx, row, &logv1.ChangeShard{Change: logv1.ChangeShard_CHANGE_DROP})
	if err == nil && len(result.GetNamespaces()) > 0 {
		g.Log.Warn().Uint64("shard", shard).Strs("namespaces", result.GetNamespaces()).Msg("dropped a lost shard with its namespaces")
	}
	return result.GetNamespaces(), err
}

// checkLost rejects a shard of which a quorum responds, even if it is between two leaders, or whose latest writes
// a starting node or a quarantined replica may have.
func (g *Governor) checkLost(ctx context.Context, row *logv1.Shard, opts api.DropOptions) error {
	var running atomic.Int64
	var resuming, quarantined atomic.Pointer[logv1.Replica]
	var asking sync.WaitGroup
	voters := 0
	for _, r := range row.GetReplicas() {
		if r.GetRole() != logv1.Replica_ROLE_VOTING {
			continue
		}
		voters++
		asking.Go(func() {
			if !opts.Quarantined && g.Peers.AwaitsRebuild(ctx, r.GetNode(), row.GetId()) {
				quarantined.Store(r)
			}
		})
		asking.Go(func() {
			if _, err := g.Peers.Applied(ctx, r.GetNode(), row.GetId()); err == nil {
				running.Add(1)
			} else if peers.Resuming(err) {
				resuming.Store(r)
			}
		})
	}
	if asking.Wait(); int(running.Load()) > voters/2 || g.Locator.Leader(row.GetId()).Known {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "shard %d still has a quorum or a leader, so it is not lost; see `conclave shard list`", row.GetId())
	}
	if r := resuming.Load(); r != nil {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %s is damaged or starting, and may have the latest writes to shard %d: "+
			"stop it, and save them with `conclave snapshot save --data-dir` first", r.GetNode(), row.GetId())
	}
	if r := quarantined.Load(); r != nil {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %s has a quarantined replica, which may have the latest writes to shard %d: "+
			"save them with `conclave snapshot save --data-dir`, and then add --discard-quarantined", r.GetNode(), row.GetId())
	}
	return ctx.Err()
}
