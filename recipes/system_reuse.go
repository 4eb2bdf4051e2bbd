package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A namespace that reuses a name must not repeat the tokens and job IDs of an earlier one (promise
// R2). Like a restore, it continues at the wall clock in microseconds. The system shard chooses that
// revision, commands carry it to the data shard, and the first write jumps there.

// aheadGap is how far a namespace continues above an earlier one that was ahead of the clock. It
// covers the job IDs of that one, which can be above its revision.
const aheadGap = 1_000_000_000

// maxRecordedDeletions limits the table of deleted names. After that many, every name counts as used,
// and only namespaces that were ahead of the clock are recorded.
const maxRecordedDeletions = 10_000

// firstRevision returns the revision above which a new namespace begins, 0 if its name is certainly
// new. Call it before the namespace takes its ID.
func firstRevision(tx Tx, name string) int64 {
	if !since(tx, format14) || name == defaultNamespace {
		return 0
	}
	var deleted storagev1.DeletedNameRecord
	if !load(tx, deletedNameKey(tx, name), &deleted) && allDeletionsRecorded(tx) {
		return 0
	}
	if now := tx.WallMS() * 1000; now > deleted.GetRevision() {
		return now
	}
	return deleted.GetRevision() + aheadGap
}

// allDeletionsRecorded reports whether each namespace ID that was taken belongs to a namespace that
// exists, or to a recorded deletion. Older formats record none, and a restore skips IDs.
func allDeletionsRecorded(r Reader) bool {
	numbers := loadNumbers(r)
	known := numbers.GetRecordedDeletions() + uint32(namespaceCount(r, allShards))
	if r.Get(namespaceKey(r, defaultNamespace)) == nil {
		known++ // its ID is always taken
	}
	return known >= numbers.GetLastNamespaceId()
}

// recordDeletion remembers the name of a namespace that is deleted, and its highest known revision.
func recordDeletion(tx Tx, name string, revision int64) {
	numbers := loadNumbers(tx)
	dispensable := numbers.GetRecordedDeletions() >= maxRecordedDeletions && revision < tx.WallMS()*1000
	if !since(tx, format14) || name == defaultNamespace || dispensable {
		return
	}
	save(tx, deletedNameKey(tx, name), &storagev1.DeletedNameRecord{Revision: revision})
	numbers.RecordedDeletions++
	saveNumbers(tx, numbers)
}

func deletedNameKey(r Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.DeletedName), name)
}

// Begin raises the job IDs of a namespace to its first revision, and returns the revision above which
// a command writes. That is 0 for an import, which keeps the revisions of its source.
func Begin(tx Tx, cmd *logv1.Command) Revision {
	first := cmd.GetFirstRevision()
	if first == 0 || cmd.GetImportKeys() != nil {
		return 0
	}
	// The revision does not show whether this was done: a failed restore keeps it, but removes all records.
	frequent := cmd.GetPut() != nil || cmd.GetRenewLease() != nil // and creates no job
	if !frequent && loadRecovery(tx).GetLastJobId() < uint64(first) {
		recoverQueues(tx, &logv1.Refound{Floor: first})
	}
	return Revision(first)
}
