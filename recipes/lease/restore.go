package lease

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Restore gives all leases their full TTL again, because their clients need time to find
// the new cluster. With end_sessions, those that own anything are due now instead. All of them are due before the
// first one ends, so that nothing is granted to the others.
func Restore(tx core.Tx, cmd *logv1.Refound) (due int64) {
	prefix := keys.Prefix(tx.Namespace(), keys.LeaseDeadline)
	var leases []int64
	tx.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		leaseID, _, _ := keys.ReadI64(key[len(prefix):])
		leases = append(leases, leaseID)
		return true
	})
	for _, leaseID := range leases {
		term, _ := core.LoadDeadline(tx, leaseID)
		if term.Deadline <= tx.Clock() {
			continue // it has ended already
		}
		tx.Delete(core.LeaseTimerKey(tx, term.Deadline, leaseID))
		var rec storagev1.LeaseRecord
		core.Load(tx, core.LeaseKey(tx, leaseID), &rec)
		if rec.Presence != nil { // no node of this cluster serves its streams
			rec.Presence = nil
			core.Save(tx, core.LeaseKey(tx, leaseID), &rec)
		}
		term.Deadline = tx.Clock() + core.Clock(rec.GetTtlMs())
		if cmd.GetEndSessions() && len(core.OwnedBy(tx, leaseID, 1)) > 0 {
			if cmd.GetLinger() {
				core.Linger(tx, leaseID, term.Deadline)
			}
			term.Deadline = tx.Clock()
			due++
		}
		core.SetDeadline(tx, leaseID, term)
	}
	return due
}
