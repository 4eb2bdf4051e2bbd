package recovery

import (
	"context"
	"fmt"
	"io"
	"slices"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/seed"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The command formats that brought Refound.linger and Refound.token_key. A directory that an earlier release has
// prepared is completed in its own format, because another founder may already have done so.
const lingerFormat, tokenKeyFormat = 14, 15

// founding makes the data directory of a node in a new cluster, whose shards begin with the
// state that they had in another one. Before anybody can reach that state, Refound has seen to
// it that nothing which the other cluster gave out comes twice.
type founding struct {
	opts *Options
	dir  datadir.Dir
	id   datadir.Identity // of the node
	// nodes are all nodes of the new cluster.
	nodes []*logv1.Node
	// skip, floor and endSessions are those of Refound. A backup also brings the history of its keys.
	skip, floor int64
	endSessions bool
	// tokenKey, if set, replaces the key that signs tokens, which every reader of a backup knows.
	tokenKey []byte
	// continues is set if the other cluster ended with this state, so its revisions continue.
	continues bool
	// system are further commands for the system shard, and format is their command format.
	system []*logv1.Command
	format uint32
	// namespaces are those of each shard, known once the system shard is made.
	namespaces map[uint64][]*logv1.Namespace
	// rows has the nodes of each data shard by then. It is nil without placement.
	rows []*logv1.Shard
}

// origin is what a shard begins with: a snapshot, and the entries of the log that it lacks.
type origin struct {
	// state is nil if the state is in the replica's directory already.
	state io.ReadCloser
	// replay applies the entries; nil if there are none. last is the end of the log, and term
	// the latest of its terms.
	replay     func(replica.Machine) error
	last, term uint64
}

// make makes the node's replica of a shard. The system shard comes first.
func (f *founding) make(ctx context.Context, shard uint64, from origin) error {
	if from.state != nil {
		defer func() { _ = from.state.Close() }()
	}
	w := &offlineLog{format: f.format}
	open := func() dbsm.IOnDiskStateMachine {
		return w.open(f.opts, shard, f.id.ReplicaID, f.dir.State(shard, f.id.ReplicaID), from.state == nil)
	}
	index, err := seed.Grow(open, from.state, func(dbsm.IOnDiskStateMachine) error {
		if from.replay != nil {
			if err := from.replay(w.machine); err != nil {
				return err
			}
		}
		w.epoch, w.last = max(from.term, w.machine.Epoch())+1, max(from.last, w.machine.Applied())
		if shard == api.SystemShard {
			return f.recoverSystem(ctx, w)
		}
		if f.continues {
			return f.recoverShard(w, nil)
		}
		namespaces, err := f.existing(ctx, w.machine, f.namespaces[shard])
		if err != nil {
			return err
		}
		return f.recoverShard(w, namespaces)
	})
	if err != nil {
		return fmt.Errorf("cannot build shard %d: %w", shard, err)
	}
	if index != w.last {
		return fmt.Errorf("the state of shard %d is at entry %d instead of %d", shard, index, w.last)
	}
	members := make(map[uint64]string)
	for _, node := range f.nodes {
		if !f.hosts(node.GetName(), shard) {
			continue
		}
		members[node.GetReplicaId()] = datadir.NodeHostID(f.id.ClusterID, node.GetName(), node.GetGeneration())
	}
	return seed.Plant(replica.HostConfig(f.dir, f.id, f.opts.AdvertisePeerURL, f.opts.Tick), seed.Replica{
		Shard: shard, ID: f.id.ReplicaID, Index: index, Term: w.epoch, Members: members,
	})
}

// hosts reports whether a node of the new cluster has a shard. The system shard must have been made.
func (f *founding) hosts(node string, shard uint64) bool {
	return shard == api.SystemShard || !f.id.Placed || slices.ContainsFunc(f.rows, func(row *logv1.Shard) bool {
		return row.GetId() == shard && catalog.ReplicaOn(row, node) != nil
	})
}

// place records the shard table of the new cluster, if it has one, and this node's replicas in it.
func (f *founding) place(ctx context.Context, system replica.Machine) error {
	answer, err := system.Query(ctx, &queryv1.Query{Body: &queryv1.Query_GetPlacement{GetPlacement: &queryv1.GetPlacement{}}})
	f.rows, f.id.Placed, f.id.Replicas = answer.GetGetPlacement().GetShards(), answer.GetGetPlacement().GetPlacement() != nil, nil
	for _, row := range f.rows {
		if own := catalog.ReplicaOn(row, f.id.Name); own != nil {
			f.id.Replicas = append(f.id.Replicas, datadir.Replica{Shard: row.GetId(), ID: own.GetId(), Stage: datadir.Running})
		}
	}
	return err
}

// recoverSystem makes the nodes those of the new cluster, and learns what namespaces there are.
func (f *founding) recoverSystem(ctx context.Context, w *offlineLog) error {
	recovered := &logv1.Command{Body: &logv1.Command_Refound{Refound: &logv1.Refound{Skip: f.skip, Floor: f.floor, Nodes: f.nodes, TokenKey: f.tokenKey}}}
	if _, err := w.apply(slices.Concat([]*logv1.Command{w.claim()}, f.system, []*logv1.Command{recovered})...); err != nil {
		return err
	}
	answer, err := w.machine.Query(ctx, &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if err != nil {
		return err
	}
	f.namespaces = make(map[uint64][]*logv1.Namespace)
	for _, ns := range answer.GetListNamespaces().GetNamespaces() {
		if ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			f.namespaces[ns.GetShardId()] = append(f.namespaces[ns.GetShardId()], ns)
		}
	}
	return f.place(ctx, w.machine)
}

// existing returns the IDs of the namespaces that a data shard has not dropped. Its state can be
// later than that of the system shard.
func (f *founding) existing(ctx context.Context, data replica.Machine, namespaces []*logv1.Namespace) (ids []uint32, err error) {
	for _, ns := range namespaces {
		answer, err := data.Query(ctx, &queryv1.Query{NamespaceId: ns.GetId(), Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
		switch {
		case err != nil:
			return nil, err
		case answer.GetRefusal().GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND:
			f.opts.Log.Warn().Msgf("namespace %q was being deleted when this data was saved, and cannot be used: run `conclave namespace delete %[1]s`", ns.GetName())
		default:
			ids = append(ids, ns.GetId())
		}
	}
	return ids, nil
}

// recoverShard takes the namespaces of a data shard into the new cluster.
func (f *founding) recoverShard(w *offlineLog, namespaces []uint32) error {
	commands := []*logv1.Command{w.claim()}
	for _, ns := range slices.Sorted(slices.Values(namespaces)) {
		commands = append(commands, &logv1.Command{NamespaceId: ns, Body: &logv1.Command_Refound{
			Refound: &logv1.Refound{
				Skip: f.skip, Floor: f.floor, EndSessions: f.endSessions, KeepHistory: f.endSessions, Linger: f.endSessions && f.format >= lingerFormat,
			},
		}})
	}
	if _, err := w.apply(commands...); err != nil {
		return err
	}
	for _, command := range commands[1:] {
		expire := &logv1.Command{NamespaceId: command.GetNamespaceId(), Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}}
		for more := f.endSessions; more; {
			results, err := w.apply(expire)
			if err != nil {
				return err
			}
			more = results[0].GetExpireTimers().GetMore()
		}
	}
	return nil
}
