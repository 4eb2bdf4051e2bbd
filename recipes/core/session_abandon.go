package core

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Abandon takes one step to end a live session's items of some types of resources, as its expiry would. It reports
// whether a further step may be needed. The session's code has ended, so nothing waits for its broken grants any more.
//
// A step ends either waits or grants. The end of one item could otherwise grant to a wait of the same session, and the
// end of that grant would give its token to somebody else (promise R2).
func Abandon(tx Tx, leaseID int64, things ...logv1.Thing) (more bool) {
	entries, _ := ownedStep(tx, leaseID, func(t *OwnedType) bool { return t.Role == Waiting && slices.Contains(things, t.Thing) })
	if more = len(entries) > 0; !more {
		entries, more = ownedStep(tx, leaseID, func(t *OwnedType) bool { return t.Role == Broken || slices.Contains(things, t.Thing) })
	}
	for _, entry := range entries {
		release(tx, entry, SessionEnd{LeaseID: leaseID, Cause: CauseExpired, Clean: ReadOwnedItem(tx, entry).Role == Broken})
	}
	return more
}
