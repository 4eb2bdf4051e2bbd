package core

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Stamped returns a copy of a card that begins at the batch's wall clock.
func Stamped(tx Tx, card *logv1.Card) *logv1.Card {
	if card == nil {
		return &logv1.Card{SinceMs: tx.WallMS()}
	}
	out := card.CloneVT()
	out.SinceMs = tx.WallMS()
	return out
}

// SessionCard returns the card for a hold or wait of a session. If the caller's card
// has no identity, it gets the session's, so that every hold shows its owner (promise
// R5).
func SessionCard(tx Tx, leaseID int64, card *logv1.Card) *logv1.Card {
	out := Stamped(tx, card)
	if out.Identity != "" {
		return out
	}
	var session storagev1.LeaseRecord
	Load(tx, LeaseKey(tx, leaseID), &session)
	out.Identity = session.GetCard().GetIdentity()
	out.Host = cmp.Or(out.Host, session.GetCard().GetHost())
	out.Pid = cmp.Or(out.Pid, session.GetCard().GetPid())
	return out
}
