package system

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A namespace that reuses a name must not repeat the tokens and job IDs of an earlier namespace (promise
// R2). Like a restore, it continues at the wall clock in microseconds. The system shard chooses that
// revision, commands carry it to the data shard, and the first write jumps there.

// aheadGap is how far a namespace continues above an earlier namespace that was ahead of the clock. It
// covers the earlier namespace's job IDs, which can be above its revision.
const aheadGap = 1_000_000_000

// maxRecordedDeletions limits the table of deleted names. After that many, every name counts as used,
// and only namespaces that were ahead of the clock are recorded.
const maxRecordedDeletions = 10_000

// firstRevision returns the revision above which a new namespace begins, 0 if its name is certainly
// new. Call it before the namespace takes its ID.
func firstRevision(tx core.Tx, name string) int64 {
	if !core.Since(tx, core.Format14) || name == defaultNamespace {
		return 0
	}
	var deleted storagev1.DeletedNameRecord
	if !core.Load(tx, deletedNameKey(tx, name), &deleted) && allDeletionsRecorded(tx) {
		return 0
	}
	if now := tx.WallMS() * 1000; now > deleted.GetRevision() {
		return now
	}
	return deleted.GetRevision() + aheadGap
}

// allDeletionsRecorded reports whether each namespace ID that was taken belongs to a namespace that
// exists, or to a recorded deletion. Older formats record none, and a restore skips IDs.
func allDeletionsRecorded(r core.Reader) bool {
	numbers := loadNumbers(r)
	known := numbers.GetRecordedDeletions() + uint32(namespaceCount(r, allShards))
	if r.Get(namespaceKey(r, defaultNamespace)) == nil {
		known++ // its ID is always taken
	}
	return known >= numbers.GetLastNamespaceId()
}

// recordDeletion remembers the name of a namespace that is deleted, and its highest known revision.
func recordDeletion(tx core.Tx, name string, revision int64) {
	numbers := loadNumbers(tx)
	dispensable := numbers.GetRecordedDeletions() >= maxRecordedDeletions && revision < tx.WallMS()*1000
	if !core.Since(tx, core.Format14) || name == defaultNamespace || dispensable {
		return
	}
	core.Save(tx, deletedNameKey(tx, name), &storagev1.DeletedNameRecord{Revision: revision})
	numbers.RecordedDeletions++
	saveNumbers(tx, numbers)
}

func deletedNameKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.DeletedName), name)
}
