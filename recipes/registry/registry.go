package registry

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The cause of an instance's removal by DeregisterInstance.
const instanceDeregistered = "deregistered"

// Limits of an instance's metadata for every caller.
const (
	maxMetadataEntries = 64
	maxMetadataBytes   = 4 << 10
)

// maxCheckErrorBytes keeps the report of a failed check small enough to be admitted at a limit (promise S6).
const maxCheckErrorBytes = 200

// RegisterInstance registers an instance for as long as its session lives. The same
// session may register it again to replace it, except for an administrator's drain; another
// session may not use its ID, unless it names the owner as a former session.
func RegisterInstance(tx core.Tx, cmd *logv1.RegisterInstance) (*logv1.RegisterInstanceResult, *logv1.Refusal) {
	in := cmd.GetInstance()
	if refusal := core.CheckSession(tx, in.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	rec := &storagev1.InstanceRecord{}
	found := core.Load(tx, instanceKey(tx, in.GetService(), in.GetId()), rec)
	if core.ReleaseEarly(tx, rec.LeaseId, ownedInstance, instanceColumns(in.GetService(), in.GetId())) {
		rec, found = &storagev1.InstanceRecord{}, false
	}
	if found && slices.Contains(cmd.GetFormerLeaseIds(), rec.GetLeaseId()) && core.CheckHolder(tx, rec.GetLeaseId()) == nil {
		core.Disown(tx, rec.GetLeaseId(), ownedInstance, instanceColumns(in.GetService(), in.GetId()))
	} else if found {
		if refusal := checkInstanceOwner(rec, in.GetService(), in.GetId(), in.GetLeaseId()); refusal != nil {
			return nil, refusal
		}
	}

	revision, drained := int64(tx.NextRevision()), drainedByAdmin(tx, rec)
	if found {
		emitEnd(tx, in.GetService(), in.GetId(), rec, "registered again", "", false)
	}
	rec = &storagev1.InstanceRecord{
		Address:        in.GetAddress(),
		Metadata:       in.GetMetadata(),
		Weight:         max(in.GetWeight(), 1),
		Zone:           in.GetZone(),
		Status:         in.GetStatus(),
		LeaseId:        in.GetLeaseId(),
		Card:           core.HolderCard(tx, in.GetLeaseId(), in.GetCard()),
		CreateRevision: rec.GetCreateRevision(),
		ModRevision:    revision,
	}
	if rec.CreateRevision == 0 {
		rec.CreateRevision = revision
	}
	if rec.Status == logv1.InstanceStatus_INSTANCE_STATUS_UNSPECIFIED {
		rec.Status = logv1.InstanceStatus_INSTANCE_STATUS_SERVING
	}
	if drained {
		rec.Status, rec.AdminDrain = logv1.InstanceStatus_INSTANCE_STATUS_DRAINING, true
	}
	if rec.Status != logv1.InstanceStatus_INSTANCE_STATUS_SERVING {
		emitStatus(tx, in.GetService(), in.GetId(), rec, false)
	}
	core.Own(tx, rec.LeaseId, ownedInstance, instanceColumns(in.GetService(), in.GetId()))
	return &logv1.RegisterInstanceResult{Instance: saveInstance(tx, in.GetService(), in.GetId(), rec)}, nil
}

// UpdateInstance changes an instance's status, weight or single entries of its
// metadata. A command that changes nothing takes no revision and emits no event.
func UpdateInstance(tx core.Tx, cmd *logv1.UpdateInstance) (*logv1.UpdateInstanceResult, *logv1.Refusal) {
	rec, refusal := loadInstance(tx, cmd.GetService(), cmd.GetId(), cmd.GetLeaseId())
	if refusal != nil {
		return nil, refusal
	}
	if created := cmd.GetCreateRevision(); created != 0 && created != rec.GetCreateRevision() {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "the instance has registered again")
	}
	before := rec.CloneVT()
	setInstanceStatus(tx, rec, cmd.GetStatus(), cmd.GetLeaseId() == 0)
	setCheckError(tx, rec, cmd.GetCheckError())
	if cmd.Weight != nil {
		rec.Weight = cmd.GetWeight()
	}
	for _, key := range slices.Sorted(maps.Keys(cmd.GetMetadata())) {
		value := cmd.GetMetadata()[key]
		if value == "" {
			delete(rec.Metadata, key)
			continue
		}
		if rec.Metadata == nil {
			rec.Metadata = map[string]string{}
		}
		rec.Metadata[key] = value
	}
	if refusal := checkMetadata(rec.GetMetadata()); refusal != nil {
		return nil, refusal
	}
	marked := rec.AdminDrain != before.AdminDrain || rec.CheckError != before.CheckError
	before.AdminDrain, before.CheckError = rec.AdminDrain, rec.CheckError // watchers are not told of these
	if proto.Equal(rec, before) {
		if marked {
			core.Save(tx, instanceKey(tx, cmd.GetService(), cmd.GetId()), rec)
		}
		return &logv1.UpdateInstanceResult{Instance: instanceInfo(cmd.GetService(), cmd.GetId(), rec)}, nil
	}
	rec.ModRevision = int64(tx.NextRevision())
	if rec.Status != before.Status {
		emitStatus(tx, cmd.GetService(), cmd.GetId(), rec, cmd.GetLeaseId() == 0)
	}
	return &logv1.UpdateInstanceResult{Instance: saveInstance(tx, cmd.GetService(), cmd.GetId(), rec)}, nil
}

// setInstanceStatus applies the status of an update. Only an administrator can end an
// administrator's drain, so that the instance's next health report does not.
func setInstanceStatus(tx core.Tx, rec *storagev1.InstanceRecord, status logv1.InstanceStatus, admin bool) {
	if status == logv1.InstanceStatus_INSTANCE_STATUS_UNSPECIFIED || !admin && drainedByAdmin(tx, rec) {
		return
	}
	rec.Status = status
	if core.Since(tx, core.Format7) {
		rec.AdminDrain = admin && status == logv1.InstanceStatus_INSTANCE_STATUS_DRAINING
	}
}

// setCheckError keeps the last error of a health check while the instance is down.
func setCheckError(tx core.Tx, rec *storagev1.InstanceRecord, text string) {
	if rec.Status != logv1.InstanceStatus_INSTANCE_STATUS_DOWN {
		rec.CheckError = ""
	} else if text != "" && core.Since(tx, core.Format18) {
		rec.CheckError = strings.ToValidUTF8(text[:min(len(text), maxCheckErrorBytes)], "")
	}
}

// drainedByAdmin reports whether an administrator's drain is in effect.
func drainedByAdmin(tx core.Tx, rec *storagev1.InstanceRecord) bool {
	return core.Since(tx, core.Format7) && rec.GetAdminDrain() && rec.GetStatus() == logv1.InstanceStatus_INSTANCE_STATUS_DRAINING
}

// checkMetadata refuses metadata above the limits, which many small updates could
// exceed.
func checkMetadata(metadata map[string]string) *logv1.Refusal {
	size := 0
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		size += len(key) + len(metadata[key])
	}
	if len(metadata) > maxMetadataEntries || size > maxMetadataBytes {
		return core.Refuse(logv1.Reason_REASON_TOO_MANY,
			"an instance has at most %d metadata entries and %d bytes in them", maxMetadataEntries, maxMetadataBytes)
	}
	return nil
}

// DeregisterInstance removes an instance.
func DeregisterInstance(tx core.Tx, cmd *logv1.DeregisterInstance) (*logv1.DeregisterInstanceResult, *logv1.Refusal) {
	rec, refusal := loadInstance(tx, cmd.GetService(), cmd.GetId(), cmd.GetLeaseId())
	if refusal != nil {
		return nil, refusal
	}
	core.Disown(tx, rec.GetLeaseId(), ownedInstance, instanceColumns(cmd.GetService(), cmd.GetId()))
	removeInstance(tx, cmd.GetService(), cmd.GetId(), rec, instanceDeregistered, 0)
	emitEnd(tx, cmd.GetService(), cmd.GetId(), rec, instanceDeregistered, "", cmd.GetLeaseId() == 0)
	return &logv1.DeregisterInstanceResult{}, nil
}

// loseInstance removes an instance in the commit that ends its session (promise T4), so
// that no client is sent to a dead instance afterwards.
func loseInstance(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	rec := &storagev1.InstanceRecord{}
	if !core.Load(tx, instanceKey(tx, p.Name, p.ID), rec) || rec.GetLeaseId() != end.LeaseID {
		panic(fmt.Sprintf("recipes: lease %d owns instance %q of %q, which lease %d registered", end.LeaseID, p.ID, p.Name, rec.GetLeaseId()))
	}
	var expiredMs int64
	if core.Since(tx, core.Format18) && mayStillServe(rec, end) {
		expiredMs = tx.WallMS()
	}
	removeInstance(tx, p.Name, p.ID, rec, end.Cause, expiredMs)
	emitEnd(tx, p.Name, p.ID, rec, end.Cause, end.Reason(), false)
}

// mayStillServe reports whether a usable instance may only have lost its path to the cluster. A closed
// connection is taken as the end of its process.
func mayStillServe(rec *storagev1.InstanceRecord, end core.SessionEnd) bool {
	status := rec.GetStatus()
	return end.Cause == core.CauseExpired && !end.Disconnected && rec.GetWeight() > 0 &&
		(status == logv1.InstanceStatus_INSTANCE_STATUS_SERVING || status == logv1.InstanceStatus_INSTANCE_STATUS_WARNING)
}

// loadInstance reads an instance for a change by its session or an administrator (lease
// 0).
func loadInstance(r core.Reader, service, id string, leaseID int64) (*storagev1.InstanceRecord, *logv1.Refusal) {
	rec := &storagev1.InstanceRecord{}
	if !core.Load(r, instanceKey(r, service, id), rec) || core.SessionEnding(r, rec.GetLeaseId()) {
		return nil, core.Refuse(logv1.Reason_REASON_INSTANCE_NOT_FOUND, "service %q has no instance %q", service, id)
	}
	if leaseID != 0 {
		if refusal := checkInstanceOwner(rec, service, id, leaseID); refusal != nil {
			return nil, refusal
		}
	}
	if refusal := core.CheckHolder(r, rec.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	return rec, nil
}

// checkInstanceOwner refuses a session that did not register the instance.
func checkInstanceOwner(rec *storagev1.InstanceRecord, service, id string, leaseID int64) *logv1.Refusal {
	if rec.GetLeaseId() == leaseID {
		return nil
	}
	refusal := core.Refuse(logv1.Reason_REASON_INSTANCE_EXISTS,
		"instance %q of %q is registered by another session", id, service)
	refusal.Holder = rec.GetCard()
	return refusal
}

// saveInstance writes an instance and notifies the watchers of its service.
func saveInstance(tx core.Tx, service, id string, rec *storagev1.InstanceRecord) *logv1.Instance {
	core.Save(tx, instanceKey(tx, service, id), rec)
	info := instanceInfo(service, id, rec)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Instance{Instance: &queryv1.InstanceEvent{Instance: info}}})
	return info
}

// removeInstance deletes an instance and notifies the watchers of its service. The
// event has the last state of the instance, with the revision of its removal.
func removeInstance(tx core.Tx, service, id string, rec *storagev1.InstanceRecord, cause string, expiredMs int64) {
	tx.Delete(instanceKey(tx, service, id))
	rec.ModRevision = int64(tx.NextRevision())
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Instance{Instance: &queryv1.InstanceEvent{
		Instance:  instanceInfo(service, id, rec),
		Removed:   true,
		Cause:     cause,
		ExpiredMs: expiredMs,
	}}})
}

// instanceKey returns the key of an instance.
func instanceKey(r core.Reader, service, id string) []byte {
	return append(keys.Prefix(r.Namespace(), keys.Instance), instanceColumns(service, id)...)
}

// instanceInfo returns an instance for clients.
func instanceInfo(service, id string, rec *storagev1.InstanceRecord) *logv1.Instance {
	return &logv1.Instance{
		Service:        service,
		Id:             id,
		Address:        rec.GetAddress(),
		Metadata:       rec.GetMetadata(),
		Weight:         rec.GetWeight(),
		Zone:           rec.GetZone(),
		Status:         rec.GetStatus(),
		LeaseId:        rec.GetLeaseId(),
		Card:           rec.GetCard(),
		CreateRevision: rec.GetCreateRevision(),
		ModRevision:    rec.GetModRevision(),
		CheckError:     rec.GetCheckError(),
	}
}

// instanceColumns encodes the columns of a registered instance.
func instanceColumns(service, id string) []byte {
	return keys.Name(keys.Name(nil, service), id)
}
