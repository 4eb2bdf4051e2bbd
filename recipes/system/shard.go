package system

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/auth"
	"github.com/conclavehq/conclave/recipes/core"
)

// The rules in this file hold the invariants of the shard table, whatever a planner proposes: a
// shard has at most one replica per node and one that joins, it keeps enough voters, and no shard or
// replica ID is used twice.
//
//	      add            promote           retire            forget
//	(none) ──▶ JOINING ──────────▶ VOTING ────────▶ LEAVING ────────▶ (none)
//	              └──────────── retire ───────────────▲

const (
	joining = logv1.Replica_ROLE_JOINING
	voting  = logv1.Replica_ROLE_VOTING
	leaving = logv1.Replica_ROLE_LEAVING
)

// maxShards limits the rows of the table, which every node reads after each change.
const maxShards = 1024

// AddShard creates the row of a new shard, and the namespace that it is reserved for, if any.
func AddShard(tx core.Tx, cmd *logv1.AddShard) (*logv1.AddShardResult, *logv1.Refusal) {
	if refusal := checkNewShard(tx, cmd); refusal != nil {
		return nil, refusal
	}
	shard := &logv1.Shard{Id: cmd.GetShardId(), State: logv1.Shard_STATE_CREATING}
	numbers := loadNumbers(tx)
	for _, node := range cmd.GetNodes() {
		replica, refusal := newReplica(tx, numbers, shard, node)
		if refusal != nil {
			return nil, refusal
		}
		replica.Role = voting
		shard.Replicas = append(shard.Replicas, replica)
	}
	shard.Founders, numbers.LastShardId = shard.GetReplicas(), shard.GetId()
	saveNumbers(tx, numbers)
	if name := cmd.GetNamespace(); name != "" {
		first := firstRevision(tx, name)
		shard.Owner = nextNamespaceID(tx, name)
		saveNamespace(tx, name, &storagev1.PlacementRecord{
			Id: shard.GetOwner(), ShardId: shard.GetId(), State: logv1.Namespace_STATE_CREATING, CreatedMs: tx.WallMS(),
			Quota: quotaOrNone(cmd.GetQuota()), OwnShard: true, FirstRevision: first, DefaultRetention: core.Since(tx, core.Format17) && !cmd.GetKeepHistory(),
		})
	}
	saveShard(tx, shard)
	return &logv1.AddShardResult{Shard: shard}, nil
}

func checkNewShard(r core.Tx, cmd *logv1.AddShard) *logv1.Refusal {
	if _, refusal := loadPolicy(r); refusal != nil {
		return refusal
	}
	switch {
	case cmd.GetShardId() <= loadNumbers(r).GetLastShardId():
		return core.Refuse(logv1.Reason_REASON_VALUE_CHANGED, "shard ID %d was already used", cmd.GetShardId())
	case len(cmd.GetNodes()) == 0:
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a shard needs at least one node")
	case len(loadShards(r)) >= maxShards:
		return core.Refuse(logv1.Reason_REASON_TOO_MANY, "a cluster can have at most %d data shards", maxShards)
	case cmd.GetNamespace() != "":
		return checkNewNamespace(r, cmd.GetNamespace())
	}
	return nil
}

// newReplica returns a replica without a role, with the next ID of numbers. It writes nothing.
func newReplica(r core.Reader, numbers *storagev1.SystemRecord, shard *logv1.Shard, node string) (*logv1.Replica, *logv1.Refusal) {
	rec := &storagev1.NodeRecord{}
	switch {
	case !core.Load(r, nodeKey(r, node), rec) || rec.GetStage() == removed:
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", node)
	case !eligible(rec):
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "node %q cannot get a replica: it is a learner, or is joining, draining or leaving", node)
	case slices.ContainsFunc(shard.GetReplicas(), func(other *logv1.Replica) bool { return other.GetNode() == node }):
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "node %q already has a replica of shard %d", node, shard.GetId())
	}
	numbers.LastReplicaId++
	return &logv1.Replica{Id: numbers.GetLastReplicaId(), Node: node, Generation: rec.GetGeneration()}, nil
}

// ChangeShard makes one change to a row, if that still has the command's version.
func ChangeShard(tx core.Tx, cmd *logv1.ChangeShard) (*logv1.ChangeShardResult, *logv1.Refusal) {
	shard := &logv1.Shard{}
	if !core.Load(tx, shardKey(tx, cmd.GetShardId()), shard) {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "there is no shard %d", cmd.GetShardId())
	}
	if shard.GetVersion() != cmd.GetVersion() {
		return nil, core.Refuse(logv1.Reason_REASON_VALUE_CHANGED, "shard %d has changed meanwhile", shard.GetId())
	}
	var refusal *logv1.Refusal
	switch cmd.GetChange() {
	case logv1.ChangeShard_CHANGE_ADD:
		refusal = addReplica(tx, shard, cmd)
	case logv1.ChangeShard_CHANGE_ACTIVATE:
		refusal = activateShard(tx, shard, cmd)
	case logv1.ChangeShard_CHANGE_DROP:
		if shard.GetOwner() == 0 && slices.Equal(sharedShards(tx, nil), []uint64{shard.GetId()}) {
			return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "shard %d is the last shared shard: first run `conclave shard add`", shard.GetId())
		}
		for _, ns := range namespacesIn(tx, shard.GetId()) {
			if ns.rec.GetProtected() {
				return nil, refuseProtected(ns.name)
			}
		}
		return &logv1.ChangeShardResult{Namespaces: dropShard(tx, shard.GetId())}, nil
	default:
		refusal = advanceReplica(tx, shard, cmd)
	}
	if refusal != nil {
		return nil, refusal
	}
	saveShard(tx, shard)
	return &logv1.ChangeShardResult{}, nil
}

func addReplica(tx core.Tx, shard *logv1.Shard, cmd *logv1.ChangeShard) *logv1.Refusal {
	switch {
	case shard.GetState() != logv1.Shard_STATE_ACTIVE || countRole(shard, joining) > 0:
		return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "shard %d is being created or moved: wait until that has finished", shard.GetId())
	case cmd.GetReplicaId() != 0 && replicaOf(shard, cmd.GetReplicaId()).GetRole() != voting:
		return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "replica %d is not a voter of shard %d", cmd.GetReplicaId(), shard.GetId())
	}
	numbers := loadNumbers(tx)
	replica, refusal := newReplica(tx, numbers, shard, cmd.GetNode())
	if refusal != nil {
		return refusal
	}
	saveNumbers(tx, numbers)
	replica.Role, replica.Replaces, replica.Reason, replica.SinceMs = joining, cmd.GetReplicaId(), cmd.GetReason(), tx.WallMS()
	shard.Replicas = append(shard.Replicas, replica)
	return nil
}

// advanceReplica gives a replica its next role.
func advanceReplica(tx core.Tx, shard *logv1.Shard, cmd *logv1.ChangeShard) *logv1.Refusal {
	replica := replicaOf(shard, cmd.GetReplicaId())
	switch change, role := cmd.GetChange(), replica.GetRole(); {
	case change == logv1.ChangeShard_CHANGE_PROMOTE && role == joining:
		if old := replicaOf(shard, replica.GetReplaces()); old.GetRole() == voting {
			leave(tx, old, replica.GetReason())
		}
		replica.Role, replica.Replaces, replica.Reason, replica.SinceMs = voting, 0, "", 0
	case change == logv1.ChangeShard_CHANGE_RETIRE && (role == joining || role == voting):
		if role == voting && !dispensable(tx, shard, replica) {
			return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "shard %d would have too few voters without node %q", shard.GetId(), replica.GetNode())
		}
		leave(tx, replica, cmd.GetReason())
	case change == logv1.ChangeShard_CHANGE_FORGET && role == leaving:
		shard.Replicas = slices.DeleteFunc(shard.Replicas, func(other *logv1.Replica) bool { return other == replica })
	default:
		return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "the change does not apply to replica %d of shard %d", cmd.GetReplicaId(), shard.GetId())
	}
	return nil
}

func leave(tx core.Tx, replica *logv1.Replica, reason string) {
	replica.Role, replica.Replaces, replica.Reason, replica.SinceMs = leaving, 0, reason, tx.WallMS()
}

// dispensable reports whether a voter may leave without a replacement: its data is lost, or the
// shard keeps as many voters as the policy and the number of nodes allow.
func dispensable(r core.Reader, shard *logv1.Shard, replica *logv1.Replica) bool {
	remaining, node := countRole(shard, voting)-1, &storagev1.NodeRecord{}
	lost := !core.Load(r, nodeKey(r, replica.GetNode()), node) || node.GetGeneration() != replica.GetGeneration()
	return remaining > 0 && (lost || remaining >= min(int(loadNumbers(r).GetPlacement().GetReplicas()), countEligible(r)))
}

// activateShard makes a new shard usable, if it has the current permission floor. Later floors go to
// all active shards, so it misses none (promise A2).
func activateShard(tx core.Tx, shard *logv1.Shard, cmd *logv1.ChangeShard) *logv1.Refusal {
	if rights := auth.LoadRights(tx); cmd.GetFloor() != rights.GetFloor() || cmd.GetAuthDisabled() == rights.GetEnabled() {
		return core.Refuse(logv1.Reason_REASON_VALUE_CHANGED, "the permissions have changed since shard %d received them", shard.GetId())
	}
	shard.State = logv1.Shard_STATE_ACTIVE
	for _, ns := range namespacesIn(tx, shard.GetId()) {
		if ns.rec.GetState() == logv1.Namespace_STATE_CREATING {
			ns.rec.State = logv1.Namespace_STATE_ACTIVE
			saveNamespace(tx, ns.name, ns.rec)
		}
	}
	return nil
}

// dropShard deletes a row and the namespaces in the shard, and returns their names.
func dropShard(tx core.Tx, id uint64) (names []string) {
	for _, ns := range namespacesIn(tx, id) {
		names = append(names, removeNamespace(tx, ns.name, ns.rec, 0).GetName())
	}
	deleteShard(tx, id)
	return names
}

type namedNamespace struct {
	name string
	rec  *storagev1.PlacementRecord
}

func namespacesIn(r core.Reader, shard uint64) (found []namedNamespace) {
	scanNamespaces(r, func(name string, rec *storagev1.PlacementRecord) {
		if rec.GetShardId() == shard {
			found = append(found, namedNamespace{name, rec})
		}
	})
	return found
}

// sharedShards returns the active shards that are not reserved, and are among some IDs unless there
// are none.
func sharedShards(r core.Reader, among []uint64) (ids []uint64) {
	for _, shard := range loadShards(r) {
		if shard.GetState() == logv1.Shard_STATE_ACTIVE && shard.GetOwner() == 0 && (len(among) == 0 || slices.Contains(among, shard.GetId())) {
			ids = append(ids, shard.GetId())
		}
	}
	return ids
}

// replicaOf returns the replica with an ID, or nil.
func replicaOf(shard *logv1.Shard, id uint64) *logv1.Replica {
	if i := slices.IndexFunc(shard.GetReplicas(), func(r *logv1.Replica) bool { return r.GetId() == id }); i >= 0 {
		return shard.GetReplicas()[i]
	}
	return nil
}

// hasPlacedReplica reports whether a row has a replica on a node.
func hasPlacedReplica(r core.Reader, node string) bool {
	return slices.ContainsFunc(loadShards(r), func(shard *logv1.Shard) bool {
		return slices.ContainsFunc(shard.GetReplicas(), func(replica *logv1.Replica) bool { return replica.GetNode() == node })
	})
}

func countRole(shard *logv1.Shard, role logv1.Replica_Role) (count int) {
	for _, replica := range shard.GetReplicas() {
		if replica.GetRole() == role {
			count++
		}
	}
	return count
}

func loadShards(r core.Reader) (shards []*logv1.Shard) {
	prefix := keys.Prefix(r.Namespace(), keys.ShardRow)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		shard := &logv1.Shard{}
		core.Decode(key, value, shard)
		shards = append(shards, shard)
		return true
	})
	return shards
}

// saveShard writes the next version of a row and emits the change.
func saveShard(tx core.Tx, shard *logv1.Shard) {
	shard.Version++
	core.Save(tx, shardKey(tx, shard.GetId()), shard)
	placementChanged(tx)
}

func deleteShard(tx core.Tx, id uint64) {
	tx.Delete(shardKey(tx, id))
	placementChanged(tx)
}

func shardKey(r core.Reader, id uint64) []byte {
	return keys.U64(keys.Prefix(r.Namespace(), keys.ShardRow), id)
}
