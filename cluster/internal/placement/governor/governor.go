// Package governor edits the shard table: at an operator's request (admin.go), and on the leader of
// the system shard by the planner's decisions. That leader also activates new shards and balances
// the leaders, with or without placement.
//
// It may import api, replica, catalog, peers, locator, reader, router, leadership and planner. Governor.Run
// owns its goroutines.
package governor

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/placement/planner"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// planPause is the time between two plans while the tables do not change.
	planPause = time.Second
	// changeTimeout limits one change.
	changeTimeout = 3 * time.Second
	// creationTimeout is how long a new shard may take to elect a leader before it is deleted.
	creationTimeout = time.Minute
)

// Options has the components that a Governor uses.
type Options struct {
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Peers      *peers.Pool
	Locator    *locator.Locator
	Reader     *reader.Reader
	Router     *router.Router
	Leadership *leadership.Transfers
	// Status returns this node's status as it reports it to others.
	Status func() *peerv1.StatusResponse
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	Log      zerolog.Logger
}

// Governor is safe for concurrent use.
type Governor struct {
	Options
	self string
	// creating has when Run first saw each shard that is being created, and blocked the reasons that it
	// has logged. Both belong to Run.
	creating map[uint64]time.Time
	blocked  map[uint64]string
}

// New returns the governor of a node.
func New(opts Options) *Governor {
	return &Governor{Options: opts, self: opts.Catalog.Identity().Name}
}

// Run governs whenever this node leads the system shard, until ctx is done.
func (g *Governor) Run(ctx context.Context) {
	system := g.Replicas.System()
	for ctx.Err() == nil {
		_, moved := system.Leadership()
		changed := g.Catalog.Changed()
		if !system.Leads() || g.Catalog.Alone() && !g.Catalog.Placed() {
			g.creating = nil
			select {
			case <-moved:
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		wait := planPause
		if !g.govern(ctx) {
			wait /= 10
		}
		pause.Unless(ctx, changed, wait)
	}
}

// govern carries out one plan. It returns false if a new shard waits for its leader.
func (g *Governor) govern(ctx context.Context) bool {
	table := g.Catalog.Table()
	view := g.view(table)
	led, _ := g.Replicas.System().Tenure()
	for i, node := range view.Nodes { // this node may have been the one that was cut off
		view.Nodes[i].Silent = min(node.Silent, max(1, led))
	}
	plan := planner.Plan(view)
	for shard, reason := range plan.Blocked {
		if g.blocked[shard] != reason {
			g.Log.Warn().Uint64("shard", shard).Msg("the shard cannot be repaired or moved: " + reason)
		}
	}
	g.blocked = plan.Blocked

	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	var work sync.WaitGroup
	defer work.Wait()
	for _, change := range plan.Changes {
		work.Go(func() {
			if err := g.carryOut(ctx, table.Shard(change.Shard), change); err != nil {
				g.Log.Debug().Err(err).Uint64("shard", change.Shard).Msg("cannot carry out a planned change yet")
			}
		})
	}
	creating := make(map[uint64]time.Time)
	for _, row := range table.Rows() {
		if row.GetState() != logv1.Shard_STATE_CREATING {
			continue
		}
		since := cmp.Or(g.creating[row.GetId()], time.Now())
		creating[row.GetId()] = since
		work.Go(func() {
			if err := g.activate(ctx, row, since); err != nil {
				g.Log.Debug().Err(err).Uint64("shard", row.GetId()).Msg("cannot activate the new shard yet")
			}
		})
	}
	g.creating = creating
	return len(creating) == 0
}

func (g *Governor) carryOut(ctx context.Context, row *logv1.Shard, change planner.Change) (err error) {
	edit, what := &logv1.ChangeShard{ReplicaId: change.Replica, Reason: change.Reason}, ""
	switch change.Kind {
	case planner.Lead:
		err, what = g.Leadership.Balance(ctx, change.Shard, change.Node), "transferred the leadership"
	case planner.Add:
		edit.Change, edit.Node = logv1.ChangeShard_CHANGE_ADD, change.Node
		_, err = g.edit(ctx, row, edit)
		what = "adding a replica"
	case planner.Retire:
		edit.Change = logv1.ChangeShard_CHANGE_RETIRE
		_, err = g.edit(ctx, row, edit)
		what = "removing a replica"
	}
	if err == nil {
		g.Log.Info().Uint64("shard", change.Shard).Str("peer", change.Node).Str("reason", change.Reason).Msg(what)
	}
	return err
}

// edit changes a row, unless it has changed since it was read, and waits until the catalog has the change.
func (g *Governor) edit(ctx context.Context, row *logv1.Shard, change *logv1.ChangeShard) (*logv1.ChangeShardResult, error) {
	change.ShardId, change.Version = row.GetId(), row.GetVersion()
	result, err := g.commit(ctx, &logv1.Command{Body: &logv1.Command_ChangeShard{ChangeShard: change}})
	return result.GetChangeShard(), err
}

// commit proposes a command to the system shard, and waits until the catalog has its effect.
func (g *Governor) commit(ctx context.Context, cmd *logv1.Command) (*logv1.Result, error) {
	result, err := g.Router.ProposeSystem(ctx, cmd)
	if err == nil && g.Catalog.LoadAt(ctx, result.GetIndex()) != nil {
		err = api.ErrOutcomeUnknown
	}
	return result, err
}

// activate gives a new shard the permission floor and makes it usable. It deletes a shard that has
// found no quorum since it was first seen.
func (g *Governor) activate(ctx context.Context, row *logv1.Shard, since time.Time) error {
	if !g.Locator.Leader(row.GetId()).Known {
		if g.Locator.Ask(row.GetId()); time.Since(since) < creationTimeout {
			return api.ErrNoLeader
		}
		g.Log.Warn().Uint64("shard", row.GetId()).Msg("deleting a new shard whose nodes have elected no leader")
		_, err := g.edit(ctx, row, &logv1.ChangeShard{Change: logv1.ChangeShard_CHANGE_DROP})
		return err
	}
	answer, err := g.Reader.Query(ctx, api.SystemShard, api.ReadOptions{Serializable: true},
		&queryv1.Query{Body: &queryv1.Query_GetRights{GetRights: &queryv1.GetRights{Brief: true}}})
	if err != nil {
		return err
	}
	floor := &logv1.RaiseFloor{Revision: answer.GetGetRights().GetFloor(), Off: !answer.GetGetRights().GetEnabled()}
	result, err := g.Router.Propose(ctx, row.GetId(), &logv1.Command{Body: &logv1.Command_RaiseFloor{RaiseFloor: floor}})
	if err == nil && result.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: result.GetRefusal()}
	}
	if err != nil {
		return err
	}
	_, err = g.edit(ctx, row, &logv1.ChangeShard{Change: logv1.ChangeShard_CHANGE_ACTIVATE, Floor: floor.GetRevision(), AuthDisabled: floor.GetOff()})
	return err
}
