package core

import (
	"bytes"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// A restore ends the sessions in its backup, but a holder that is disconnected keeps working for up
// to one TTL (promise T5). Until then, the session's grants linger: like those of any session that is
// ending, they block others, pass no guard and cannot be renewed.

// Linger marks a session that is about to expire, and arms the release of its grants.
func Linger(tx Tx, leaseID int64, until Clock) {
	tx.Set(endingKey(tx, leaseID), []byte{endingLingers})
	SetTimer(tx, until, timerCleanup, keys.I64(nil, leaseID))
	for _, entry := range OwnedBy(tx, leaseID, 0) {
		if p := ReadOwnedItem(tx, entry); p.Linger != nil {
			p.Linger(tx, p, leaseID, until)
		}
	}
}

// lingers reports whether Linger has marked a session.
func lingers(r Reader, leaseID int64) bool {
	return bytes.Equal(r.Get(endingKey(r, leaseID)), []byte{endingLingers})
}

// releaseAllButGrants releases the owned items of a session that do not linger, and returns their
// number. Only a restore runs it, outside the log, so its work need not be bounded.
func releaseAllButGrants(tx Tx, end SessionEnd) int64 {
	released := dropWaits(tx, end.LeaseID, end.Cause)
	for _, entry := range OwnedBy(tx, end.LeaseID, 0) {
		if !ReadOwnedItem(tx, entry).Lingers && release(tx, entry, end) {
			released++
		}
	}
	return released
}
