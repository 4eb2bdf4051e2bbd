package core

import (
	"bytes"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// If one command cannot release all items of a session, the session ends in steps. The first commit
// removes the lease and its keys, marks the session as ending and takes the first step; a timer
// takes the others. Until then its remaining holds block others as those of an expired session
// do, but they pass no guard, nobody can act on them, and the lease ID cannot be granted.

// metaEnding is the field of keys.Meta that marks the sessions that are ending, by lease ID.
const metaEnding = 0x19

// The values of the mark.
const (
	endingExpired = 0
	endingClosed  = 1
	// endingLingers is for a session that a restore has ended; see Linger.
	endingLingers = 2
	// endingDisconnected is endingExpired for a session that was disconnected.
	endingDisconnected = 3
)

func endingKey(r Reader, leaseID int64) []byte {
	return keys.I64(keys.U8(keys.Prefix(r.Namespace(), keys.Meta), metaEnding), leaseID)
}

// SessionEnding reports whether a session has ended and still has owned items to release.
func SessionEnding(r Reader, leaseID int64) bool { return r.Get(endingKey(r, leaseID)) != nil }

// endingOf returns how a session ended, and whether it is ending. A session without a mark has expired.
func endingOf(r Reader, leaseID int64) (end SessionEnd, ending bool) {
	mark := r.Get(endingKey(r, leaseID))
	if bytes.Equal(mark, []byte{endingClosed}) {
		return SessionEnd{LeaseID: leaseID, Cause: CauseClosed, Clean: true}, true
	}
	return SessionEnd{LeaseID: leaseID, Cause: CauseExpired, Disconnected: bytes.Equal(mark, []byte{endingDisconnected})}, mark != nil
}

// endsInSteps reports whether a session owns too much to release it in one commit.
func endsInSteps(tx Tx, leaseID int64) bool {
	return Since(tx, Format9) && ownedWork(tx, leaseID) > stepWork
}

// beginCleanup marks a session as ending, and takes the first step. It returns the number of
// owned items released.
func beginCleanup(tx Tx, end SessionEnd) int64 {
	mark := byte(endingExpired)
	if end.Clean {
		mark = endingClosed
	} else if end.Disconnected {
		mark = endingDisconnected
	}
	tx.NextRevision() // its guards fail from here on
	tx.Set(endingKey(tx, end.LeaseID), []byte{mark})
	return cleanUp(tx, end.LeaseID)
}

// cleanUp releases the next owned items of a session that is ending, and returns their number. It
// arms the timer of the next step, or removes the mark after the last one.
func cleanUp(tx Tx, leaseID int64) (released int64) {
	end, _ := endingOf(tx, leaseID)
	entries, _ := ownedStep(tx, leaseID, func(*OwnedType) bool { return true })
	for _, entry := range entries {
		if release(tx, entry, end) {
			released++
		}
	}
	if len(OwnedBy(tx, leaseID, 1)) > 0 {
		SetTimer(tx, tx.Clock(), timerCleanup, keys.I64(nil, leaseID))
	} else {
		tx.Delete(endingKey(tx, leaseID))
	}
	return released
}

// ownedStep returns the entries of a session's list that one step releases, and whether they fill that step.
func ownedStep(r Reader, leaseID int64, include func(*OwnedType) bool) (entries [][]byte, full bool) {
	work := 0
	for _, kind := range r.Recipes().CleanupOrder {
		if !include(r.Recipes().owned[kind]) {
			continue
		}
		prefix := OwnedKey(r, leaseID, kind, nil)
		r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
			entry := key[len(prefix)-1:]
			entries, work = append(entries, entry), work+ownedItemWork(r, entry)
			return work < stepWork
		})
		if work >= stepWork {
			return entries, true
		}
	}
	return entries, false
}

// release ends one owned item of a session that is ending or abandoned. It returns false if the end of another
// item has removed it already.
func release(tx Tx, entry []byte, end SessionEnd) bool {
	p := ReadOwnedItem(tx, entry)
	if tx.Get(OwnedKey(tx, end.LeaseID, p.Kind, entry[1:])) == nil {
		return false
	}
	Disown(tx, end.LeaseID, p.Kind, entry[1:])
	if p.Drop != nil {
		p.Drop(tx, p.Name, p.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, end.Cause)
	} else {
		p.Lose(tx, p, end)
	}
	return true
}

// ReleaseEarly releases an owned item ahead of its step if its session is ending, so that a request
// for it does not fail after the revocation has returned. It reports whether it did.
//
// The release must grant nothing to a waiter: a rejection of the request would undo that grant, but
// report its token.
func ReleaseEarly(tx Tx, leaseID int64, kind OwnedKind, columns []byte) bool {
	if leaseID == 0 {
		return false
	}
	if Since(tx, Format14) && tx.Recipes().owned[kind].Lingers && lingers(tx, leaseID) {
		return false
	}
	end, ending := endingOf(tx, leaseID)
	return ending && release(tx, slices.Concat([]byte{byte(kind)}, columns), end)
}
