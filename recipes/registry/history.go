package registry

import (
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Present visits the instances of a service.
func Present(r core.Reader, service string, visit func(*logv1.HistoryRecord)) {
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.Instance), service)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		rec := &storagev1.InstanceRecord{}
		core.Decode(key, value, rec)
		record := instanceRecord(service, core.ReadName(key[len(prefix):]), rec)
		record.Revision = rec.GetCreateRevision()
		visit(record)
		return true
	})
}

func instanceRecord(service, id string, rec *storagev1.InstanceRecord) *logv1.HistoryRecord {
	return &logv1.HistoryRecord{
		Thing: logv1.Thing_THING_SERVICE, Name: service, InstanceId: id, Address: rec.GetAddress(), LeaseId: rec.GetLeaseId(), Card: rec.GetCard(),
	}
}

// emitStatus gives the journal the new status of an instance.
func emitStatus(tx core.Tx, service, id string, rec *storagev1.InstanceRecord, admin bool) {
	record := instanceRecord(service, id, rec)
	record.Type, record.Cause = logv1.HistoryRecord_TYPE_STATUS, strings.ToLower(strings.TrimPrefix(rec.GetStatus().String(), "INSTANCE_STATUS_"))
	if record.Reason = rec.GetCheckError(); admin {
		byAdministrator(tx, record)
	}
	core.EmitRecord(tx, record)
}

// emitEnd gives the journal the end of an instance.
func emitEnd(tx core.Tx, service, id string, rec *storagev1.InstanceRecord, cause, reason string, admin bool) {
	record := instanceRecord(service, id, rec)
	if record.Reason = reason; admin {
		record.Lost = true
		byAdministrator(tx, record)
	}
	core.EmitEnd(tx, record, cause)
}

// byAdministrator attributes a record to the caller, who has no name without authentication.
func byAdministrator(tx core.Tx, record *logv1.HistoryRecord) {
	if record.Reason, record.User = "", tx.Caller().Name; record.User == "" {
		record.Reason = "by an administrator"
	}
}
