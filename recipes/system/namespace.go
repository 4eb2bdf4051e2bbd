package system

import (
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

const (
	// defaultNamespace always exists, and has the first ID.
	defaultNamespace   = "default"
	defaultNamespaceID = 1
)

// CreateNamespace creates a namespace on the data shard with the fewest namespaces, the
// lowest shard ID first. IDs of deleted namespaces are never reused, so late commands
// for them find nothing.
//
// With placement, it chooses among the active shared shards: those of the command, or all if the
// command has none.
func CreateNamespace(tx core.Tx, cmd *logv1.CreateNamespace) (*logv1.CreateNamespaceResult, *logv1.Refusal) {
	name, shards := cmd.GetName(), cmd.GetShardIds()
	if loadNumbers(tx).GetPlacement() != nil {
		shards = sharedShards(tx, shards)
	}
	switch {
	case name == "":
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a namespace has a name")
	case len(shards) == 0:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "there is no data shard for namespace %q", name)
	}
	if refusal := checkNewNamespace(tx, name); refusal != nil {
		return nil, refusal
	}
	first := firstRevision(tx, name)
	rec := &storagev1.PlacementRecord{
		FirstRevision: first,

		Id:        nextNamespaceID(tx, name),
		ShardId:   emptiestShard(tx, shards),
		State:     logv1.Namespace_STATE_ACTIVE,
		CreatedMs: tx.WallMS(),
		Quota:     quotaOrNone(cmd.GetQuota()),

		DefaultRetention: core.Since(tx, core.Format17) && !cmd.GetKeepHistory(),
	}
	if shard := new(logv1.Shard); core.Load(tx, shardKey(tx, rec.GetShardId()), shard) {
		saveShard(tx, shard) // with a new version, so that a drop of the empty shard is rejected
	}
	return &logv1.CreateNamespaceResult{Namespace: saveNamespace(tx, name, rec)}, nil
}

// checkNewNamespace rejects a name that is in use, and one namespace too many.
func checkNewNamespace(tx core.Tx, name string) *logv1.Refusal {
	switch {
	case tx.Get(namespaceKey(tx, name)) != nil:
		return core.Refuse(logv1.Reason_REASON_NAMESPACE_EXISTS, "namespace %q exists", name)
	case core.Since(tx, core.Format14) && name != defaultNamespace && namespaceCount(tx, allShards) >= maxNamespaces:
		return core.Refuse(logv1.Reason_REASON_TOO_MANY, "a cluster can have at most %d namespaces: delete some first", maxNamespaces)
	}
	return nil
}

// nextNamespaceID takes the ID of a new namespace.
func nextNamespaceID(tx core.Tx, name string) uint32 {
	if name == defaultNamespace {
		return defaultNamespaceID
	}
	numbers := loadNumbers(tx)
	numbers.LastNamespaceId = max(numbers.LastNamespaceId, defaultNamespaceID) + 1
	saveNumbers(tx, numbers)
	return numbers.LastNamespaceId
}

// SetQuota changes the limits of a namespace.
func SetQuota(tx core.Tx, cmd *logv1.SetQuota) (*logv1.SetQuotaResult, *logv1.Refusal) {
	rec := &storagev1.PlacementRecord{}
	if !core.Load(tx, namespaceKey(tx, cmd.GetName()), rec) || rec.GetState() == logv1.Namespace_STATE_DELETING {
		return nil, core.Refuse(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "there is no namespace %q", cmd.GetName())
	}
	quota := &logv1.Quota{MaxBytes: rec.GetQuota().GetMaxBytes(), MaxWrites: rec.GetQuota().GetMaxWrites()}
	if cmd.MaxBytes != nil {
		quota.MaxBytes = cmd.GetMaxBytes()
	}
	if cmd.MaxWrites != nil {
		quota.MaxWrites = cmd.GetMaxWrites()
	}
	rec.Quota = quotaOrNone(quota)
	return &logv1.SetQuotaResult{Namespace: saveNamespace(tx, cmd.GetName(), rec)}, nil
}

// ProtectNamespace sets whether the deletion of a namespace is rejected. One that is still being
// created cannot be protected, because it is removed if its shard does not start.
func ProtectNamespace(tx core.Tx, cmd *logv1.ProtectNamespace) (*logv1.ProtectNamespaceResult, *logv1.Refusal) {
	rec := &storagev1.PlacementRecord{}
	if !core.Load(tx, namespaceKey(tx, cmd.GetName()), rec) || rec.GetState() != logv1.Namespace_STATE_ACTIVE {
		return nil, core.Refuse(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "there is no namespace %q", cmd.GetName())
	}
	rec.Protected = cmd.GetProtected()
	return &logv1.ProtectNamespaceResult{Namespace: saveNamespace(tx, cmd.GetName(), rec)}, nil
}

func refuseProtected(name string) *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "namespace %q is protected: to delete it, first run `conclave namespace set %s --protect=false`", name, name)
}

// quotaOrNone returns nil for a quota without limits.
func quotaOrNone(quota *logv1.Quota) *logv1.Quota {
	if quota.GetMaxBytes() <= 0 && quota.GetMaxWrites() <= 0 {
		return nil
	}
	return quota
}

// emptiestShard returns the shard with the fewest namespaces. Those being deleted
// count, because their data still exists.
func emptiestShard(r core.Reader, shardIDs []uint64) uint64 {
	return slices.MinFunc(shardIDs, func(a, b uint64) int {
		return cmp.Or(cmp.Compare(namespaceCount(r, a), namespaceCount(r, b)), cmp.Compare(a, b))
	})
}

// DeleteNamespace marks a namespace as being deleted, so that it cannot be used. With
// Finished, after the shard has dropped the data, it removes the record.
func DeleteNamespace(tx core.Tx, cmd *logv1.DeleteNamespace) (*logv1.DeleteNamespaceResult, *logv1.Refusal) {
	name := cmd.GetName()
	rec := &storagev1.PlacementRecord{}
	if !core.Load(tx, namespaceKey(tx, name), rec) {
		return nil, core.Refuse(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "there is no namespace %q", name)
	}
	deleting := rec.GetState() == logv1.Namespace_STATE_DELETING
	switch {
	case name == defaultNamespace:
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "namespace %q can not be deleted", name)
	case rec.GetProtected():
		return nil, refuseProtected(name)
	case cmd.GetFinished() && !deleting:
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "namespace %q is not being deleted", name)
	case cmd.GetFinished():
		if rec.GetOwnShard() {
			deleteShard(tx, rec.GetShardId())
		}
		return &logv1.DeleteNamespaceResult{Namespace: removeNamespace(tx, name, rec, cmd.GetLastRevision())}, nil
	case deleting:
		return &logv1.DeleteNamespaceResult{Namespace: namespaceInfo(name, rec)}, nil
	}
	rec.State = logv1.Namespace_STATE_DELETING
	return &logv1.DeleteNamespaceResult{Namespace: saveNamespace(tx, name, rec)}, nil
}

// ListNamespaces returns all namespaces, by name.
func ListNamespaces(r core.Reader, _ *queryv1.ListNamespaces) (*queryv1.ListNamespacesResult, *logv1.Refusal) {
	result := &queryv1.ListNamespacesResult{}
	scanNamespaces(r, func(name string, rec *storagev1.PlacementRecord) {
		result.Namespaces = append(result.Namespaces, namespaceInfo(name, rec))
	})
	return result, nil
}

func scanNamespaces(r core.Reader, visit func(name string, rec *storagev1.PlacementRecord)) {
	core.ScanNames(r, keys.NamespaceRecord, "", "", func(name string, key, value []byte) bool {
		rec := &storagev1.PlacementRecord{}
		core.Decode(key, value, rec)
		visit(name, rec)
		return true
	})
}

// saveNamespace writes a namespace and emits the change.
func saveNamespace(tx core.Tx, name string, rec *storagev1.PlacementRecord) *logv1.Namespace {
	tx.NextRevision()
	if tx.Get(namespaceKey(tx, name)) == nil {
		countNamespace(tx, rec.GetShardId(), 1)
	}
	core.Save(tx, namespaceKey(tx, name), rec)
	info := namespaceInfo(name, rec)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_System{System: &queryv1.SystemEvent{Namespace: info}}})
	return info
}

// removeNamespace deletes the record of a namespace and emits the change. revision is the namespace's
// last one, 0 if that is unknown.
func removeNamespace(tx core.Tx, name string, rec *storagev1.PlacementRecord, revision int64) *logv1.Namespace {
	tx.NextRevision()
	recordDeletion(tx, name, max(revision, rec.GetFirstRevision()))
	tx.Delete(namespaceKey(tx, name))
	countNamespace(tx, rec.GetShardId(), -1)
	info := namespaceInfo(name, rec)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_System{System: &queryv1.SystemEvent{Namespace: info, Removed: true}}})
	return info
}

func namespaceKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.NamespaceRecord), name)
}

func namespaceInfo(name string, rec *storagev1.PlacementRecord) *logv1.Namespace {
	return &logv1.Namespace{
		Name:      name,
		Id:        rec.GetId(),
		ShardId:   rec.GetShardId(),
		State:     rec.GetState(),
		CreatedMs: rec.GetCreatedMs(),
		Quota:     rec.GetQuota(),
		OwnShard:  rec.GetOwnShard(),
		Protected: rec.GetProtected(),

		FirstRevision:    rec.GetFirstRevision(),
		DefaultRetention: rec.GetDefaultRetention(),
	}
}
