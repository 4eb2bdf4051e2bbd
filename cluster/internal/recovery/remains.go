package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/lni/dragonboat/v4"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/seed"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// remains is the data directory of a stopped node, opened so that nothing is added to its logs.
type remains struct {
	opts   *Options
	id     datadir.Identity
	host   *dragonboat.NodeHost
	shards map[uint64]*survivor
}

// openRemains opens the states and logs in opts.Dir. Call close even if it fails.
func openRemains(opts *Options, id datadir.Identity) (r *remains, err error) {
	r = &remains{opts: opts, id: id, shards: make(map[uint64]*survivor)}
	for _, record := range id.Hosted() {
		if record.Stage != datadir.Running {
			continue
		}
		opened, err := openSurvivor(opts, &id, record)
		if err != nil {
			return r, err
		}
		r.shards[record.Shard] = opened
	}
	if r.host, err = replica.OpenIsolated(opts.Dir, id, opts.AdvertisePeerURL, opts.Tick); err != nil {
		return r, err
	}
	for _, s := range r.shards {
		if err := s.openLog(r.host, &id); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (r *remains) close() (err error) {
	if r.host != nil {
		r.host.Close()
	}
	for _, s := range r.shards {
		err = errors.Join(err, s.Close())
	}
	return err
}

// replayed calls use with a temporary copy of a shard's state, to which its whole log is applied.
func (r *remains) replayed(ctx context.Context, shard uint64, use func(*offlineLog) error) (err error) {
	from, err := r.shards[shard].origin(ctx)
	if err != nil {
		return err
	}
	scratch := string(r.opts.Dir.Staging())
	defer func() { err = errors.Join(err, from.state.Close(), os.RemoveAll(scratch)) }()
	w := &offlineLog{}
	_, err = seed.Grow(func() dbsm.IOnDiskStateMachine {
		return w.open(r.opts, shard, 0, scratch, false)
	}, from.state, func(dbsm.IOnDiskStateMachine) error {
		if err := from.replay(w.machine); err != nil {
			return err
		}
		w.epoch, w.last = w.machine.Epoch(), w.machine.Applied()
		return use(w)
	})
	return err
}

// tables are those of the system shard at the end of its log.
type tables struct {
	// nodes includes the removed ones.
	nodes      []*logv1.Node
	namespaces []*logv1.Namespace
	// rows is nil without placement.
	rows []*logv1.Shard
	// protected is set if authentication is enabled.
	protected bool
}

func (r *remains) tables(ctx context.Context) (t tables, err error) {
	err = r.replayed(ctx, api.SystemShard, func(system *offlineLog) error {
		t.protected = system.machine.Floor() > 0
		return system.machine.QueryAll(ctx, []*queryv1.Query{
			{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}},
			{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}},
			{Body: &queryv1.Query_GetPlacement{GetPlacement: &queryv1.GetPlacement{}}},
		}, func(_ int, answer *queryv1.Answer) {
			t.nodes = append(t.nodes, answer.GetListNodes().GetNodes()...)
			t.namespaces = append(t.namespaces, answer.GetListNamespaces().GetNamespaces()...)
			t.rows = append(t.rows, answer.GetGetPlacement().GetShards()...)
		})
	})
	return t, err
}

// dataShards returns the active data shards of a node's cluster.
func (t tables) dataShards(id datadir.Identity) []uint64 {
	if t.rows == nil {
		return id.DataShards
	}
	return catalog.Active(t.rows)
}

// describe returns a phrase with the namespaces and the nodes of some data shards.
func (t tables) describe(shards []uint64) string {
	var nodes []string
	for _, row := range t.rows {
		if slices.Contains(shards, row.GetId()) {
			nodes = append(nodes, votersOf(row)...)
		}
	}
	slices.Sort(nodes)
	return fmt.Sprintf("the shards %v (namespaces: %s; nodes: %s)", shards, api.NamesIn(t.namespaces, shards...), strings.Join(slices.Compact(nodes), ", "))
}

// votersOf returns the nodes that have a voting replica in a row.
func votersOf(row *logv1.Shard) (names []string) {
	for _, r := range row.GetReplicas() {
		if r.GetRole() == logv1.Replica_ROLE_VOTING {
			names = append(names, r.GetNode())
		}
	}
	return names
}

// has reports whether the directory has a replica of a shard that is not still copying the state.
func (r *remains) has(t tables, shard uint64) bool {
	s := r.shards[shard]
	if s == nil {
		return false
	}
	i := slices.IndexFunc(t.rows, func(row *logv1.Shard) bool { return row.GetId() == shard })
	if i < 0 {
		return true
	}
	own := catalog.ReplicaOn(t.rows[i], r.id.Name)
	return own.GetId() == s.record.ID && own.GetRole() == logv1.Replica_ROLE_VOTING
}
