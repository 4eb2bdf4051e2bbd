package recipes

import (
	"bytes"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// A restore ends the sessions in its backup, but a holder that is disconnected keeps working for up
// to one TTL (promise T5). Until then, the session's grants linger: like those of any session that is
// ending, they block others, pass no guard and cannot be renewed.

// linger marks a session that is about to expire, and arms the release of its grants.
func linger(tx Tx, leaseID int64, until Clock) {
	tx.Set(endingKey(tx, leaseID), []byte{endingLingers})
	setTimer(tx, until, timerCleanup, keys.I64(nil, leaseID))
	// A worker may have extended its claims after the backup, so they must not time out first.
	for _, entry := range ownedBy(tx, leaseID, 0) {
		if p := readOwnedItem(entry); p.kind == ownedClaim {
			if j, found := findJob(tx, p.name, p.job); found && j.rec.LeaseId == leaseID && Clock(j.rec.DueMs) <= until {
				j.claimUntil(tx, p.name, until+1)
			}
		}
	}
}

// lingers reports whether linger has marked a session.
func lingers(r Reader, leaseID int64) bool {
	return bytes.Equal(r.Get(endingKey(r, leaseID)), []byte{endingLingers})
}

// lingers reports whether an owned item keeps others out, and so outlasts a restore.
func (k ownedKind) lingers() bool {
	return ownedKinds[k].grant != 0 && k != ownedParty || ownedKinds[k].broken
}

// releaseAllButGrants releases the owned items of a session that do not linger, and returns their
// number. Only a restore runs it, outside the log, so its work need not be bounded.
func releaseAllButGrants(tx Tx, end sessionEnd) int64 {
	released := dropWaits(tx, end.leaseID, end.cause)
	for _, entry := range ownedBy(tx, end.leaseID, 0) {
		if !ownedKind(entry[0]).lingers() && release(tx, entry, end) {
			released++
		}
	}
	return released
}
