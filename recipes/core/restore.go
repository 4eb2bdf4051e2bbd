package core

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	// metaRecovery is the field of keys.Meta that holds the RefoundRecord.
	metaRecovery = 0x13

	// MaxRevision is the highest revision at which a restore or an import can begin. Tokens are revisions and
	// must fit in a JSON number (promise R2). This leaves more revisions above than can ever be used.
	MaxRevision = 1 << 52

	// SkippedIDs is how many nodes, namespaces and users the former cluster may have added since a backup.
	SkippedIDs = 1000
)

// Raised returns where a sequence continues whose last known number is last.
func Raised(cmd *logv1.Refound, last uint64) uint64 {
	return max(uint64(cmd.GetFloor()), last+uint64(cmd.GetSkip()))
}

// RaiseIDs makes the IDs of counters, and those of the jobs of new queues, continue at the floor
// of a restore. Each counter follows when it next gives IDs.
func RaiseIDs(tx Tx, floor int64) {
	rec := LoadRecovery(tx)
	rec.LastJobId = max(rec.GetLastJobId(), uint64(floor))
	rec.Floor, rec.FloorClockMs = floor, int64(tx.Clock())
	Save(tx, RecoveryKey(tx), rec)
}

// RecoveryKey returns the key of the record of the namespace's restores.
func RecoveryKey(r Reader) []byte {
	return keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaRecovery)
}

// LoadRecovery returns the record of the namespace's restores, which is empty without a restore.
func LoadRecovery(r Reader) *storagev1.RefoundRecord {
	rec := &storagev1.RefoundRecord{}
	Load(r, RecoveryKey(r), rec)
	return rec
}
