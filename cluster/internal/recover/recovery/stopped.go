package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// stoppedNode is the data directory of a stopped node, opened so that nothing is added to its logs.
type stoppedNode struct {
	opts   *Options
	id     datadir.Identity
	logs   *replica.Isolated
	shards map[uint64]*survivor
}

// openStoppedNode opens the states and logs in opts.Dir, as far as they are intact. Call close even if it fails.
func openStoppedNode(ctx context.Context, opts *Options, id datadir.Identity) (r *stoppedNode, err error) {
	r = &stoppedNode{opts: opts, id: id, shards: make(map[uint64]*survivor)}
	damage := cmp.Or(opts.Dir.CheckLogFiles(), opts.Dir.AdoptHostname())
	if damage == nil {
		r.logs, damage = replica.OpenIsolated(opts.Dir, id, opts.AdvertisePeerURL, opts.Tick)
	}
	if _, damaged := errors.AsType[*datadir.DamageError](damage); damage != nil && !damaged {
		return r, damage
	}
	for _, record := range id.Hosted() {
		if record.Stage != datadir.Running {
			continue
		}
		s := &survivor{opts: opts, record: record, logDamage: damage}
		if r.logs != nil {
			if s.log, err = r.logs.Log(record); err != nil {
				return r, err
			}
			s.logDamage = s.log.Damage
		}
		r.shards[record.Shard] = s
		if err := s.openState(ctx, max(1, len(id.Hosted())-1)); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (r *stoppedNode) close() (err error) {
	if r.logs != nil {
		r.logs.Close()
	}
	for _, s := range r.shards {
		if closeErr := s.Close(); s.stateDamage == nil && s.only == 0 {
			err = errors.Join(err, closeErr)
		}
	}
	return err
}

// damage describes what is damaged in some shards.
func (r *stoppedNode) damage(shards []uint64) (states, logs []string) {
	for _, shard := range shards {
		s := r.shards[shard]
		if s != nil && s.stateDamage != nil {
			states = append(states, s.stateProblem())
		}
		if s != nil && s.logDamage != nil {
			logs = append(logs, s.logDamage.Error())
		}
	}
	return states, slices.Compact(logs)
}

// findSources returns the source of each of some shards that the directories can recover.
func findSources(all []*stoppedNode, last tables, shards ...uint64) (map[uint64]*source, error) {
	sources := make(map[uint64]*source)
	for _, shard := range shards {
		var replicas []*survivor
		for _, r := range all {
			if r.has(last, shard) {
				replicas = append(replicas, r.shards[shard])
			}
		}
		if best, err := bestSource(replicas); err != nil {
			return nil, err
		} else if best != nil {
			sources[shard] = best
		}
	}
	return sources, nil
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

// readTables returns the most recent tables that the directories can recover.
func readTables(ctx context.Context, all []*stoppedNode) (t tables, err error) {
	sources, err := findSources(all, tables{}, api.SystemShard)
	if err != nil {
		return t, err
	}
	if len(sources) == 0 {
		return t, fmt.Errorf("%s: use the directory of another node, or restore a backup", all[0].shards[api.SystemShard].stateProblem())
	}
	err = sources[api.SystemShard].replayed(ctx, func(system *offlineLog) error {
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
	if format := t.format(nil); err == nil && format > entry.Format {
		err = fmt.Errorf("the data has command format %d, and this version supports format %d: use the version that the nodes ran", format, entry.Format)
	}
	return t, err
}

// format returns the command format of recovered data. A recovery does not finalize an upgrade, but
// a data shard may have seen a finalization that the system shard lacks.
func (t tables) format(sources map[uint64]*source) (format uint32) {
	for _, node := range t.nodes {
		if known := node.GetFormat(); known != 0 && node.GetStage() != logv1.Node_STAGE_REMOVED {
			format = min(cmp.Or(format, known), known)
		}
	}
	format = cmp.Or(format, entry.Format)
	for _, s := range sources {
		format = max(format, s.format)
	}
	return max(format, entry.MinFormat)
}

// label names a shard and its contents.
func (t tables) label(shard uint64) string {
	if shard == api.SystemShard {
		return fmt.Sprintf("shard %d (members, namespaces and users)", shard)
	}
	return fmt.Sprintf("shard %d (namespaces: %s)", shard, api.NamesIn(t.namespaces, shard))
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
	if t.rows == nil {
		nodes = []string{"all"}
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
func (r *stoppedNode) has(t tables, shard uint64) bool {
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
